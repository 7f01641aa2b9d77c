// The events of a broker.

import { AsyncResource } from "node:async_hooks";
import type { TicketingError } from "./errors.js";
import type { ReleaseOutcome } from "./lock.js";

/**
 * Gets the events of a broker, for example for metrics. It is called in the event loop, so it must return soon. Its functions
 * may be async. If one fails, Node.js prints a warning, and no call is disturbed.
 * The events of an acquire or a release run in that call's context of `AsyncLocalStorage`.
 */
export interface BrokerListener {
  /** A connection is usable. */
  connected?(event: { readonly address: string }): unknown;
  /** A connection has ended, or an attempt to connect has failed. */
  disconnected?(event: { readonly address: string; readonly reason: string }): unknown;
  /** A call has its lock, after `waitMs`. It still fails if the lease runs out before the caller gets the ticket. */
  acquired?(event: { readonly keys: readonly string[]; readonly waitMs: number }): unknown;
  /** A call failed or was cancelled, after `waitMs`. */
  acquireFailed?(event: { readonly keys: readonly string[]; readonly error: TicketingError; readonly waitMs: number }): unknown;
  /** A release has ended, `heldMs` after the grant. There are also releases in the background. */
  released?(event: {
    readonly keys: readonly string[];
    readonly outcome: ReleaseOutcome | TicketingError;
    readonly heldMs: number;
  }): unknown;
}

class EventContext extends AsyncResource {
  /** Tells Jest's search for open handles that this keeps no process alive. */
  hasRef(): boolean {
    return false;
  }
}

/** Captures what every `AsyncLocalStorage` holds now. */
export function callContext(): AsyncResource {
  return new EventContext("TicketingEvent");
}

/** The context of events that no call has caused. That of a broker's sockets may belong to the request that first needed it. */
export const NO_CALL = callContext();

/** Calls a listener, by default in the current context. */
export async function tell(call: () => unknown, context?: AsyncResource): Promise<void> {
  try {
    await (context === undefined ? call() : context.runInAsyncScope(call));
  } catch (error) {
    process.emitWarning(error instanceof Error ? error : String(error));
  }
}
