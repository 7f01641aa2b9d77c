// The events of a broker.

import { AsyncResource } from "node:async_hooks";
import type { TicketingError } from "./errors.js";
import type { ReleaseOutcome } from "./lock.js";

/**
 * Receives a broker's events, for example to record metrics. The methods run in the event loop, so
 * they must not block, but they may be async. If one throws or rejects, Node.js prints a warning
 * and the broker continues.
 *
 * The events of an acquire or a release run in that call's `AsyncLocalStorage` context.
 */
export interface BrokerListener {
  /** Called when a connection has completed its handshake. */
  connected?(event: { readonly address: string }): unknown;
  /** Called when a connection ends or a connection attempt fails. */
  disconnected?(event: { readonly address: string; readonly reason: string }): unknown;
  /**
   * Called when a lock is granted, `waitMs` after the acquire began. The acquire can still fail if
   * the lease runs out before the caller gets the ticket.
   */
  acquired?(event: { readonly keys: readonly string[]; readonly waitMs: number }): unknown;
  /** Called when an acquire fails or is cancelled, `waitMs` after it began. */
  acquireFailed?(event: {
    readonly keys: readonly string[];
    readonly error: TicketingError;
    readonly waitMs: number;
  }): unknown;
  /**
   * Called when a release succeeds or fails, `heldMs` after the grant. This includes releases that
   * the broker starts in the background.
   */
  released?(event: {
    readonly keys: readonly string[];
    readonly outcome: ReleaseOutcome | TicketingError;
    readonly heldMs: number;
  }): unknown;
}

class EventContext extends AsyncResource {
  /** Tells Jest's open handle detection that this resource doesn't keep the process alive. */
  hasRef(): boolean {
    return false;
  }
}

/** Captures what every `AsyncLocalStorage` holds now. */
export function callContext(): AsyncResource {
  return new EventContext("TicketingEvent");
}

/**
 * The async context for events that no call caused, and for the loops and timers that all calls
 * share. They would otherwise stay in the context of whichever web request started them.
 */
export const NO_CALL = callContext();

/**
 * Calls a listener in the given async context, or else in the current one. If the listener throws
 * or rejects, the error becomes a process warning.
 */
export async function tell(call: () => unknown, context?: AsyncResource): Promise<void> {
  try {
    await (context === undefined ? call() : context.runInAsyncScope(call));
  } catch (error) {
    process.emitWarning(error instanceof Error ? error : String(error));
  }
}
