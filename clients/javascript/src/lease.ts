// The time for which a holder may rely on its lock.

import { now, unseenSince, type Moment } from "./clock.js";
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

  /** The monotonic clock stands still while the machine is suspended, and the server's does not. So this can move earlier. */
  get validBefore(): number {
    const unseenMs = unseenSince(this.#from);
    if (unseenMs > SUSPENSION_MS_MIN) this.#lostMs = Math.max(this.#lostMs, unseenMs);
    return this.#from.monotonic + this.seconds * 1000 - this.#lostMs;
  }

  get remainingMs(): number {
    return Math.max(0, this.validBefore - now());
  }
}
