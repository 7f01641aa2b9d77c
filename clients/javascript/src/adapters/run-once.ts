// Runs a scheduled job on one of several hosts, with any scheduler: `ticketing-client/run-once`.

import type { Broker } from "../broker.js";
import { InvalidInputError } from "../errors.js";
import { HOLD_SECONDS_MAX, LEASE_SECONDS_MAX } from "../limits.js";
import { checkObject } from "../options.js";
import { checkTimeLeft, type Ticket } from "../ticket.js";
import { lockKey } from "./key.js";
import { checkFinished, checkHeld, LEASE_SECONDS_DEFAULT, Runs } from "./runs.js";

export { lockKey };

/** The marker's long hold lasts for one lease more. */
const HOLD_MIN_SECONDS_MAX = HOLD_SECONDS_MAX - LEASE_SECONDS_MAX;

export interface RunOnceOptions {
  /** Seconds from the beginning of a run in which no other begins: more than the hosts' clocks differ, less than the period. */
  readonly holdMin: number;
  /** Whole seconds, 1 to 250: the longest run without `holdMax`. A dead process's lock lasts an eighth longer. Default: 30. */
  readonly lease?: number | undefined;
  /** Makes the lock a long hold. The longest run in whole seconds, from the lease to 30 days. */
  readonly holdMax?: number | undefined;
  /** Stands before the name in its key. Default: none. */
  readonly prefix?: string | undefined;
  /** Gets lost holds and failed releases. Default: `console`. */
  readonly logger?: { error(message: string): void } | undefined;
}

/**
 * Returns a function for a scheduler. It gives `job` its ticket and its own arguments, and resolves with the job's result. If the
 * job runs somewhere, or began less than `holdMin` ago, it resolves with `undefined` instead.
 *
 * The function fails with what `job` throws, with `LeaseEndedError` if the lock ended before the job, with `InvalidInputError` if
 * the job returns a generator or an Observable, and with a `TicketingError` for any other reason not to run, such as
 * `HoldRefusedError`.
 *
 * @throws InvalidInputError if the name or an option is invalid.
 */
export function runOnce<Arguments extends unknown[], T>(
  broker: Broker,
  name: string,
  options: RunOnceOptions,
  job: (ticket: Ticket, ...rest: Arguments) => Promise<T> | T,
): (...rest: Arguments) => Promise<T | undefined> {
  const names = { holdMin: true, lease: true, holdMax: true, prefix: true, logger: true } as const;
  checkObject(options, names, "runOnce needs options, such as { holdMin: 30 }");
  const { holdMin, lease = LEASE_SECONDS_DEFAULT, holdMax, prefix = "", logger = console } = options;
  if (typeof holdMin !== "number" || !(holdMin > 0 && holdMin <= HOLD_MIN_SECONDS_MAX)) {
    throw new InvalidInputError(`holdMin ${holdMin}: it must be a number above 0 and at most ${HOLD_MIN_SECONDS_MAX} (seconds)`);
  }
  if (typeof job !== "function") throw new InvalidInputError("the job is a function, which gets the ticket");
  const key = lockKey(prefix, name);
  const runs = new Runs(broker, { lease, holdMax }, logger);
  // A run that has lost its lock may still go on in this process.
  let isRunning = false;
  return async function (this: unknown, ...rest) {
    if (isRunning) return undefined;
    const held = await runs.begin(key, holdMin * 1000);
    if (held === undefined) return undefined;
    isRunning = true;
    try {
      checkTimeLeft(held.ticket);
      const result = await job.call(this, held.ticket, ...rest);
      checkFinished(result);
      checkHeld(held.ticket);
      return result;
    } finally {
      isRunning = false;
      await held.release();
    }
  };
}
