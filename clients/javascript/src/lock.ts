// A granted lock, and the ways in which its release can end.

import type { TicketingError } from "./errors.js";

/** A definite answer to a release. With `"not-held"`, the token held no lock, for example because the lease had ended. */
export type ReleaseOutcome = "not-held" | "released";

/** How a release or a withdrawal ended. */
export type ReleaseResult = ReleaseOutcome | TicketingError;

/** A granted lock. */
export interface Lock {
  readonly keys: readonly Buffer[];
  readonly token: bigint;
  readonly grantedAt: number;
}
