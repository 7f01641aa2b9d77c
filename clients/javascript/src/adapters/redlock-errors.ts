// Result and error types that match those of the redlock package. The broker counts as the only
// member of the quorum.

import type { Broker } from "../broker.js";

export interface ExecutionStats {
  readonly membershipSize: number;
  readonly quorumSize: number;
  readonly votesFor: Set<Broker>;
  readonly votesAgainst: Map<Broker, Error>;
}

export interface ExecutionResult {
  readonly attempts: readonly Promise<ExecutionStats>[];
  readonly start: number;
}

/** Someone else holds the lock. This error appears as the `cause` of an {@link ExecutionError}. */
export class ResourceLockedError extends Error {
  override name = "ResourceLockedError";
}

/**
 * A lock wasn't acquired within the wait, had ended before you extended or released it, or couldn't
 * be released.
 */
export class ExecutionError extends Error {
  override name = "ExecutionError";

  constructor(
    message: string,
    readonly attempts: readonly Promise<ExecutionStats>[],
    options?: ErrorOptions,
  ) {
    super(message, options);
  }
}

/**
 * Builds redlock's `attempts` list with a single attempt, which counts as failed if `error` is
 * given.
 */
export function attemptsOf(broker: Broker, error?: Error): readonly Promise<ExecutionStats>[] {
  const votesFor = new Set(error === undefined ? [broker] : []);
  const votesAgainst = new Map(error === undefined ? [] : [[broker, error]]);
  return [Promise.resolve({ membershipSize: 1, quorumSize: 1, votesFor, votesAgainst })];
}
