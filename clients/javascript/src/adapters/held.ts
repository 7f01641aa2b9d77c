// A lock that an adapter holds for a program.

import type { TicketingError } from "../errors.js";
import type { Ticket } from "../ticket.js";

export interface Logger {
  error(message: string): void;
}

/** A lock whose end is logged, unless its release comes first. */
export interface Held {
  readonly ticket: Ticket;
  /** Returns whether the server confirmed that the lock was held until then. */
  release(): Promise<boolean>;
}

export function watched(ticket: Ticket, logger: Logger): Held {
  const keys = ticket.keys.map((key) => JSON.stringify(key)).join(", ");
  const log = (fault: string): void => logger.error(`ticketing: ${fault}: key ${keys}, token ${String(ticket.token)}`);
  const onEnd = (): void => log("the hold is lost or has reached its bound, so another host may run the job");
  const { signal } = ticket;
  if (signal.aborted) onEnd();
  else signal.addEventListener("abort", onEnd);
  const release = async (): Promise<boolean> => {
    // Reading the signal reports an end that a busy event loop has not seen yet.
    const hasEnded = ticket.signal.aborted;
    signal.removeEventListener("abort", onEnd);
    const outcome = await ticket.release().catch((error: unknown) => String(error));
    if (outcome !== "released" && !hasEnded) log(`the release has failed (${outcome})`);
    return outcome === "released" && !hasEnded;
  };
  return { ticket, release };
}

/** Whether another has the lock. Not `instanceof`: the broker may be of the client's other module format. */
export function isTimeout(error: unknown): boolean {
  return (error as TicketingError).code === "Timeout";
}
