// Locks the runs of a scheduled job.

import type { Broker } from "../broker.js";
import { Alarm } from "../clock.js";
import { InsufficientLeaseError, leaseEnded } from "../errors.js";
import { LEASE_SECONDS_MAX, TURN_MS_MAX } from "../limits.js";
import { checkedTimes, TURN_MS, type AdapterOptions } from "../options.js";
import type { Ticket } from "../ticket.js";
import { isTimeout, watched, type Held, type Logger } from "./held.js";
import { MARKER_SUFFIX } from "./key.js";

export const LEASE_SECONDS_DEFAULT = 30;
/**
 * How long an acquire may wait while the broker is at `pendingCountMax`, as a fraction of the
 * minimum hold. If the wait outlasted another host's minimum hold, the job would run twice.
 */
const TURN_MINIMUM_FRACTION = 0.25;

interface Times {
  readonly lease: number;
  readonly holdMax?: number | undefined;
}

export class Runs {
  readonly #broker: Broker;
  readonly #times: Times;
  readonly #logger: Logger;

  /** @throws InvalidInputError if a time is invalid. */
  constructor(broker: Broker, times: Times, logger: Logger) {
    checkedTimes({ wait: 0, ...times });
    this.#broker = broker;
    this.#times = times;
    this.#logger = logger;
  }

  /**
   * Locks a run. Returns `undefined` if the job is running on any host, or began less than
   * `minimumMs` ago.
   */
  async begin(key: string, minimumMs: number): Promise<Held | undefined> {
    const ticket = await this.#try(key, this.#times, minimumMs);
    if (ticket === undefined) return undefined;

    const held = watched(ticket, this.#logger);
    let hasBegun = false;
    try {
      if (!(await this.#mark(key, minimumMs))) return undefined;
      if (ticket.remainingMs === 0) throw new InsufficientLeaseError();
      hasBegun = true;
      return held;
    } finally {
      if (!hasBegun) await held.release();
    }
  }

  /**
   * Locks a second key, the marker, for the minimum hold of `ms`. Returns false if the marker is
   * already held. If the process exits early, the marker expires with its lease.
   */
  async #mark(key: string, ms: number): Promise<boolean> {
    const seconds = Math.ceil(ms / 1000);
    const isLong = seconds > LEASE_SECONDS_MAX;
    // `holdMax` extends past the planned release, so that the marker's normal end isn't logged as a
    // lost lock.
    const times = isLong
      ? { lease: LEASE_SECONDS_MAX, holdMax: seconds + LEASE_SECONDS_MAX }
      : { lease: seconds };

    const marker = await this.#try(key + MARKER_SUFFIX, times, ms);
    if (marker === undefined) return false;

    const held = isLong ? watched(marker, this.#logger) : undefined;
    new Alarm(() => (held === undefined ? marker.abandon() : void held.release()), false).set(ms);
    return true;
  }

  async #try(key: string, times: Times, minimumMs: number): Promise<Ticket | undefined> {
    const options: AdapterOptions = {
      wait: 0,
      ...times,
      [TURN_MS]: Math.min(minimumMs * TURN_MINIMUM_FRACTION, TURN_MS_MAX),
    };
    try {
      return await this.#broker.acquire(key, options);
    } catch (error) {
      if (isTimeout(error)) return undefined;
      throw error;
    }
  }
}

export function checkHeld(ticket: Ticket): void {
  if (ticket.remainingMs === 0) throw leaseEnded(ticket.endReason);
}
