// Finds out whether a blocked event loop is what ended a long hold.

import { Alarm, busyMs, now } from "./clock.js";
import type { Lease } from "./lease.js";
import { LOOP_CHECKS_PER_LEASE_COUNT, RENEWALS_PER_LEASE_COUNT } from "./limits.js";

/**
 * Measures how long the event loop was busy between the rings of an alarm. A late alarm alone
 * proves nothing, because a stopped process has late alarms too.
 */
export class LoopWatch {
  readonly #hold: Lease;
  readonly #leaseMs: number;
  readonly #periodMs: number;
  readonly #alarm = new Alarm(() => this.#ring(), false);
  #busyMsAtCheck = busyMs();
  #blockedMs: number | undefined;
  #stopped = false;

  constructor(hold: Lease, leaseSeconds: number) {
    this.#hold = hold;
    this.#leaseMs = leaseSeconds * 1000;
    this.#periodMs = this.#leaseMs / LOOP_CHECKS_PER_LEASE_COUNT;
    this.#alarm.setLimit(this.#periodMs);
  }

  /** The length of the block that used up the lease, to a tenth of a second, if there was one. */
  get blockedSeconds(): number | undefined {
    // The caller may be the blocking work itself, in which case the alarm hasn't rung yet.
    this.#check();
    return this.#blockedMs === undefined ? undefined : Math.round(this.#blockedMs / 100) / 10;
  }

  /** Forgets an earlier block, because the lease has been renewed since. */
  forget(): void {
    this.#blockedMs = undefined;
  }

  stop(): void {
    this.#check();
    this.#stopped = true;
    this.#alarm.clear();
  }

  #ring(): void {
    if (this.#hold.remainingMs === 0) return this.stop();
    this.#check();
    this.#alarm.set(this.#periodMs);
  }

  #check(): void {
    if (this.#stopped) return;
    const total = busyMs();
    const blockMs = total - this.#busyMsAtCheck;
    this.#busyMsAtCheck = total;

    // A block counts if it spanned a renewal, began within the lease, and left almost none of it.
    if (blockMs < this.#leaseMs / RENEWALS_PER_LEASE_COUNT) return;
    const leftMs = this.#hold.validBefore - now();
    if (leftMs + blockMs > 0 && leftMs < this.#periodMs) this.#blockedMs = blockMs;
  }
}
