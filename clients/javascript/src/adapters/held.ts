// A lock that an adapter holds for a program.

import type { TicketingError } from "../errors.js";
import type { Ticket } from "../ticket.js";

export interface Logger {
  error(message: string): void;
}

/** Whether a lock was held until its release. With an error it was, but the server has not confirmed the release. */
export type Ending = TicketingError | "lost" | "released";

/** A lock whose end is logged, unless its release comes first. */
export interface Held {
  readonly ticket: Ticket;
  /** Logs an error with the keys and the token. */
  log(message: string): void;
  release(): Promise<Ending>;
}

/** `whyEnded` may know more about an early end of the lock than that it has happened. */
export function watched(ticket: Ticket, logger: Logger, whyEnded?: () => string | undefined): Held {
  const log = (message: string): void => {
    const keys = ticket.keys.map((key) => JSON.stringify(key)).join(", ");
    logger.error(`ticketing: ${message}: key ${keys}, token ${String(ticket.token)}`);
  };
  const onEnd = (): void => log(whyEnded?.() ?? "the hold is lost or has reached its bound, so another host may run the job");
  const { signal } = ticket;
  if (signal.aborted) onEnd();
  else signal.addEventListener("abort", onEnd);
  let hasEnded: boolean | undefined;
  const release = async (): Promise<Ending> => {
    // Reading the signal reports an end that a busy event loop has not seen yet.
    hasEnded ??= ticket.signal.aborted;
    signal.removeEventListener("abort", onEnd);
    const outcome = await ticket.release().catch((error: unknown) => error as TicketingError);
    if (hasEnded) return "lost";
    if (outcome === "released" || (outcome === "not-held" && ticket.wasReleaseRepeated)) return "released";
    log(`the release has failed (${String(outcome)})`);
    return outcome === "not-held" ? "lost" : outcome;
  };
  return { ticket, log, release };
}

/** Whether another has the lock. Not `instanceof`: the broker may be of the client's other module format. */
export function isTimeout(error: unknown): boolean {
  return (error as TicketingError).code === "Timeout";
}
