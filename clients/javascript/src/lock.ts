// A granted lock, and the ways in which its release can end.

import type { TicketingError } from "./errors.js";

/**
 * The server's answer to a release. `"not-held"` means that the ticket no longer held the lock, for
 * example because the lease had ended or an earlier attempt had already released it.
 */
export type ReleaseOutcome = "not-held" | "released";

/** How a release or a withdrawal ended. */
export type ReleaseResult = ReleaseOutcome | TicketingError;

/** A granted lock. */
export interface Lock {
  readonly keys: readonly Buffer[];
  readonly token: bigint;
  readonly grantedAt: number;
}
