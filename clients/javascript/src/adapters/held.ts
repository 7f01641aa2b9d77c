// A lock that an adapter holds for a program.

import type { TicketingError } from "../errors.js";
import type { Ticket } from "../ticket.js";

export interface Logger {
  error(message: string): void;
}

/**
 * How an adapter's lock ended. An error means that the lease was valid when the release began, but
 * the release wasn't confirmed.
 */
export type Ending = TicketingError | "lost" | "released";

/** A lock that logs an error if its lease ends before it is released. */
export interface Held {
  readonly ticket: Ticket;
  /** Logs an error with the keys and the token. */
  log(message: string): void;
  release(): Promise<Ending>;
}

/**
 * Wraps a ticket so that losing the lock is logged. `whyEnded` can supply a more specific message.
 */
export function watched(ticket: Ticket, logger: Logger, whyEnded?: () => string | undefined): Held {
  const log = (message: string): void => {
    const keys = ticket.keys.map((key) => JSON.stringify(key)).join(", ");
    logger.error(`ticketing: ${message}: key ${keys}, token ${String(ticket.token)}`);
  };

  const onEnd = (): void =>
    log(
      whyEnded?.() ?? "the hold is lost or has reached its bound, so another host may run the job",
    );
  const { signal } = ticket;
  if (signal.aborted) onEnd();
  else signal.addEventListener("abort", onEnd);

  let hasEnded: boolean | undefined;
  const release = async (): Promise<Ending> => {
    // Reading `ticket.signal` checks the clock, in case a busy event loop has delayed the abort.
    hasEnded ??= ticket.signal.aborted;
    signal.removeEventListener("abort", onEnd);

    const outcome = await ticket.release().catch((error: unknown) => error as TicketingError);
    if (hasEnded) return "lost";
    if (outcome === "released" || (outcome === "not-held" && !ticket.isNotHeldALoss)) {
      return "released";
    }

    log(`the release has failed (${String(outcome)})`);
    return outcome === "not-held" ? "lost" : outcome;
  };

  return { ticket, log, release };
}

/**
 * Whether the acquire timed out, which means that someone else holds the lock. Avoids `instanceof`,
 * because the ESM and CommonJS builds each have their own error classes.
 */
export function isTimeout(error: unknown): boolean {
  return (error as TicketingError).code === "Timeout";
}
