// Locks with the interface of redlock 5: `ticketing-client/redlock`.

import { EventEmitter } from "node:events";
import type { Broker } from "../broker.js";
import { now } from "../clock.js";
import { InvalidInputError, type TicketingError, type TicketingErrorCode } from "../errors.js";
import { HOLD_SECONDS_MAX, LEASE_SECONDS_MAX, WAIT_SECONDS_MAX } from "../limits.js";
import { checkObject, type AcquireOptions } from "../options.js";
import type { Ticket } from "../ticket.js";
import { isTimeout, watched } from "./held.js";
import { lockKey } from "./key.js";
import { attemptsOf, ExecutionError, ResourceLockedError, type ExecutionResult } from "./redlock-errors.js";
import { checkDuration, EXTENSION_REMEDY, Grant, Lock } from "./redlock-lock.js";

export { ExecutionError, ResourceLockedError, type ExecutionResult, type ExecutionStats } from "./redlock-errors.js";
export { Lock, lockKey };

/** What the time in the queue can use up of a lease. */
const QUEUE_LOSS_SECONDS = 2;
/** No later try can succeed after these, so they must not look as if another had the lock. */
const SET_UP_FAULTS: readonly TicketingErrorCode[] = ["HoldRefused", "Rejected", "Unauthorized"];
const CALLER_FAULTS: readonly TicketingErrorCode[] = ["Closed", "InvalidInput"];

export interface Settings {
  /** The wait is `retryCount` times `retryDelay`, rounded up to seconds. -1 waits for ever. Default: 10. */
  readonly retryCount: number;
  /** In milliseconds. Default: 200. */
  readonly retryDelay: number;
  /** Has no effect: waiters queue. */
  readonly retryJitter: number;
  /** Has no effect: the broker counts the lease. */
  readonly driftFactor: number;
  /** Has no effect: the broker renews a long hold after a third of its lease. */
  readonly automaticExtensionThreshold: number;
  /** Makes locks long holds, which `using` and `extend` keep for up to this many whole seconds. Default: none. */
  readonly holdMax?: number | undefined;
  /** Stands before each resource in its key. Default: none. */
  readonly prefix?: string | undefined;
  /** Gets lost locks, failed releases and faults of the set-up. Default: `console`. */
  readonly logger?: { error(message: string): void } | undefined;
}

export type RedlockAbortSignal = AbortSignal & { error?: Error };

/** The work of `using`. `token` is the fencing token. */
export type Routine<T> = (signal: RedlockAbortSignal, token: bigint) => Promise<T>;

const DEFAULTS: Settings = {
  retryCount: 10,
  retryDelay: 200,
  retryJitter: 100,
  driftFactor: 0.01,
  automaticExtensionThreshold: 500,
  holdMax: undefined,
  prefix: undefined,
  logger: undefined,
};

/** Emits `error` with the cause of each failed acquire. It needs no listener. */
export class Redlock extends EventEmitter {
  readonly settings: Settings;
  readonly #broker: Broker;

  /** @throws InvalidInputError for anything but one broker, for an invalid setting, and for scripts. */
  constructor(brokers: Iterable<Broker>, settings: Partial<Settings> = {}, scripts?: never) {
    super();
    const [broker, ...others] = typeof brokers?.[Symbol.iterator] === "function" ? brokers : [];
    if (typeof broker?.acquireSet !== "function" || others.length > 0) {
      throw new InvalidInputError("Redlock takes one broker, also for a cluster: new Redlock([Broker.fromEnv()])");
    }
    if (scripts !== undefined) throw new InvalidInputError("Ticketing runs no scripts; remove the third argument of Redlock");
    this.#broker = broker;
    this.settings = merged(DEFAULTS, settings);
  }

  /**
   * Locks 1 to 16 resources for `duration` milliseconds: all or none.
   *
   * @throws ExecutionError if that did not succeed within the wait; a `TicketingError` if it cannot succeed.
   */
  async acquire(resources: string[], duration: number, settings?: Partial<Settings>): Promise<Lock> {
    const grant = await this.#grant(resources, duration, settings);
    grant.endAfter(duration);
    return new Lock(grant, resources);
  }

  release(lock: Lock): Promise<ExecutionResult> {
    return lock.release();
  }

  extend(lock: Lock, duration: number): Promise<Lock> {
    return lock.extend(duration);
  }

  /**
   * Runs `routine` under the lock, and releases it. The signal aborts when the lock ends: at `holdMax`, or without that setting
   * soon after `duration`.
   *
   * @throws As {@link Redlock.acquire}; what `routine` throws; ExecutionError if the lock had ended before the routine.
   */
  using<T>(resources: string[], duration: number, routine: Routine<T>): Promise<T>;
  using<T>(resources: string[], duration: number, settings: Partial<Settings>, routine: Routine<T>): Promise<T>;
  async using<T>(resources: string[], duration: number, third: Partial<Settings> | Routine<T>, fourth?: Routine<T>): Promise<T> {
    const [settings, routine] = typeof third === "function" ? [undefined, third] : [third, fourth];
    if (typeof routine !== "function") throw new InvalidInputError("the last argument of using is the routine, a function");
    const grant = await this.#grant(resources, duration, settings);
    try {
      const result = await routine(signalOf(grant, resources), grant.token);
      await new Lock(grant, resources).release();
      return result;
    } finally {
      await grant.release();
    }
  }

  /** Closes the broker. */
  quit(): Promise<void> {
    return this.#broker.close();
  }

  async #grant(resources: string[], duration: number, given: Partial<Settings> | undefined): Promise<Grant> {
    const { retryCount, retryDelay, holdMax, prefix = "", logger = console } = merged(this.settings, given ?? {});
    if (!Array.isArray(resources)) throw new InvalidInputError('the resources are an array, such as ["a"]');
    const keys = resources.map((resource) => lockKey(prefix, resource));
    const times = timesFor(duration, holdMax);
    try {
      const ticket = await this.#waitFor(keys, times, retryCount === -1 ? Infinity : retryCount * retryDelay);
      return new Grant(this.#broker, watched(ticket, logger), times.holdMax);
    } catch (error) {
      const fault = error as TicketingError;
      const subject = JSON.stringify(resources);
      const cause = isTimeout(fault) ? new ResourceLockedError(`another has the lock on ${subject}`) : fault;
      if (this.listenerCount("error") > 0) this.emit("error", cause);
      if (SET_UP_FAULTS.includes(fault.code)) logger.error(`ticketing: ${subject} cannot be locked: ${fault.message}`);
      if (SET_UP_FAULTS.includes(fault.code) || CALLER_FAULTS.includes(fault.code)) throw fault;
      throw new ExecutionError(`${subject} was not locked: ${fault.message}`, attemptsOf(this.#broker, cause), { cause });
    }
  }

  /** Repeats a wait that is longer than one request allows. */
  async #waitFor(keys: string[], times: Times, waitMs: number): Promise<Ticket> {
    const deadline = now() + waitMs;
    for (let left = waitMs; ;) {
      try {
        return await this.#broker.acquireSet(keys, { ...times, wait: Math.min(left / 1000, WAIT_SECONDS_MAX) });
      } catch (error) {
        if (!isTimeout(error) || left <= WAIT_SECONDS_MAX * 1000) throw error;
        left = Math.max(0, deadline - now());
      }
    }
  }
}

export default Redlock;

type Times = Pick<AcquireOptions, "holdMax" | "lease">;

function merged(base: Settings, given: Partial<Settings>): Settings {
  const names = Object.fromEntries(Object.keys(DEFAULTS).map((name) => [name, true])) as Record<keyof Settings, true>;
  checkObject(given, names, "the settings are an object, such as { retryCount: 10 }");
  const settings = { ...base, ...Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined)) };
  const { retryCount, retryDelay } = settings;
  if (!(retryCount === -1 || retryCount >= 0) || !(retryDelay >= 0)) {
    throw new InvalidInputError(`retryCount ${retryCount}, retryDelay ${retryDelay}: give numbers from 0, or retryCount -1`);
  }
  return settings;
}

/** A duration that fits no lease is a long hold by itself. */
function timesFor(duration: number, holdMax: number | undefined): Times {
  checkDuration(duration);
  const secondsMax = holdMax ?? HOLD_SECONDS_MAX;
  const seconds = Math.ceil(duration / 1000);
  if (seconds > secondsMax) {
    const limit = holdMax === undefined ? "30 days" : `holdMax, which is ${holdMax} s`;
    throw new InvalidInputError(`duration ${duration} (milliseconds): it must be at most ${limit}`);
  }
  const needed = Math.min(seconds + QUEUE_LOSS_SECONDS, secondsMax);
  return { lease: Math.min(needed, LEASE_SECONDS_MAX), holdMax: holdMax ?? (seconds > LEASE_SECONDS_MAX ? needed : undefined) };
}

/** Returns the grant's signal with redlock's `error`, which programs throw. */
function signalOf(grant: Grant, resources: string[]): RedlockAbortSignal {
  const signal: RedlockAbortSignal = grant.signal;
  const explain = (): void => {
    const message = `the lock on ${JSON.stringify(resources)} is lost or its time is over; ${EXTENSION_REMEDY}`;
    signal.error = new ExecutionError(message, [], { cause: signal.reason });
  };
  if (signal.aborted) explain();
  else signal.addEventListener("abort", explain);
  return signal;
}
