// The time for which a holder may rely on its lock.

import { moment, now, unseenSince, type Moment } from "./clock.js";
import type { EndReason } from "./errors.js";
import { SUSPENSION_MS_MIN } from "./limits.js";
import type { Lock } from "./lock.js";

export class Lease {
  readonly #from: Moment;
  #lostMs = 0;

  constructor(
    readonly lock: Lock,
    from: Moment,
    readonly seconds: number,
  ) {
    this.#from = from;
  }

  /**
   * The end of the lease on the monotonic clock. That clock stops while this machine is suspended
   * but the server's keeps running, so a suspension moves the end earlier.
   */
  get validBefore(): number {
    const unseenMs = unseenSince(this.#from);
    if (unseenMs > SUSPENSION_MS_MIN) this.#lostMs = Math.max(this.#lostMs, unseenMs);
    return this.#from.monotonic + this.seconds * 1000 - this.#lostMs;
  }

  get remainingMs(): number {
    return Math.max(0, this.validBefore - now());
  }

  /** Explains the end of the lease. Only meaningful once `remainingMs` is 0. */
  get endReason(): EndReason {
    return { subject: `the lease of ${this.seconds} s`, remedy: "ask for a longer lease" };
  }
}

/** A lease that the client has given up before its time. */
export class EndedLease extends Lease {
  readonly #reason: EndReason;

  constructor(lock: Lock, reason: EndReason) {
    super(lock, moment(), 0);
    this.#reason = reason;
  }

  override get endReason(): EndReason {
    return this.#reason;
  }
}
