// A long hold: a lease that is renewed up to a bound. BEHAVIOUR.md, "Long holds".

import { Alarm, moment, now, type Moment } from "./clock.js";
import { HoldRefusedError, IndeterminateError, InsufficientLeaseError, RejectedError, type TicketingError } from "./errors.js";
import { Lease } from "./lease.js";
import { LATE_RENEWAL_ANSWER_MS, LATE_RENEWAL_LEASE_FRACTION, RELEASE_WINDOW_MS, RENEWALS_PER_LEASE_COUNT } from "./limits.js";
import type { Lock, ReleaseResult } from "./lock.js";
import { Release, type CreateRequest, type ReleaseContext } from "./release.js";
import { renewalRequest } from "./request.js";

let blockedAt = -Infinity;

/**
 * Blocks briefly, so that the next look for I/O finds the answer. Work that continues in a callback of I/O would otherwise run two
 * more steps before it is read. Holds that are late together share one pause.
 */
function letAnswerArrive(): void {
  if (now() - blockedAt < LATE_RENEWAL_ANSWER_MS) return;
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, LATE_RENEWAL_ANSWER_MS);
  blockedAt = now();
}

/** It does not refer to its ticket, so a forgotten ticket is still collected. As a lease, it lasts for `holdMax`. */
export class Hold extends Lease {
  /** Called when the server has said that the token holds nothing. */
  onLost: (() => void) | undefined;
  readonly #context: ReleaseContext;
  readonly #leaseSeconds: number;
  readonly #nextRenewal = new Alarm(() => this.#renew(), false);
  /** When the last renewal began. */
  #began: Moment;
  /** From the beginning of the last confirmed renewal. */
  #lease: Lease;
  #lostAt = Infinity;
  #attempts: Release | undefined;
  #stopped = false;

  constructor(context: ReleaseContext, lock: Lock, leaseSeconds: number, holdMaxSeconds: number) {
    const began = moment();
    super(lock, began, holdMaxSeconds);
    this.#context = context;
    this.#leaseSeconds = leaseSeconds;
    this.#began = began;
    this.#lease = new Lease(lock, began, leaseSeconds);
  }

  override get validBefore(): number {
    return Math.min(super.validBefore, this.#lease.validBefore, this.#lostAt);
  }

  /** Sends the first renewal, and reports its result unless the hold is stopped before. */
  begin(onEnd: (error: TicketingError | undefined) => void): void {
    this.#context.holds.set(this.lock, this);
    this.#send(true, (result) => {
      if (result === "not-held") return onEnd(new InsufficientLeaseError());
      if (result !== "released")
        return onEnd(result instanceof RejectedError ? new HoldRefusedError() : new IndeterminateError());
      this.#scheduleRenewal();
      onEnd(undefined);
    });
  }

  /** Ends the renewals for good. Later answers are ignored. */
  stop(): void {
    this.#stopped = true;
    this.#context.holds.delete(this.lock);
    this.#nextRenewal.clear();
    this.#attempts?.stop();
  }

  #scheduleRenewal(): void {
    if (this.#lease.validBefore >= super.validBefore) return this.stop();
    this.#nextRenewal.set(this.#dueAt - now());
  }

  get #dueAt(): number {
    return this.#began.monotonic + (this.#leaseSeconds * 1000) / RENEWALS_PER_LEASE_COUNT;
  }

  #renew(): void {
    const isLate = now() - this.#dueAt > this.#leaseSeconds * 1000 * LATE_RENEWAL_LEASE_FRACTION;
    this.#began = moment();
    this.#send(false, (result) => {
      if (this.remainingMs === 0 || typeof result !== "string") return this.stop();
      if (result === "released") {
        this.#lease = new Lease(this.lock, this.#began, this.#leaseSeconds);
        return this.#scheduleRenewal();
      }
      this.#lostAt = now();
      this.stop();
      this.onLost?.();
    });
    if (isLate && !this.#stopped) letAnswerArrive();
  }

  #send(isFirst: boolean, onEnd: (result: ReleaseResult) => void): void {
    const { keys, token } = this.lock;
    const create: CreateRequest = (listener) => renewalRequest(keys[0]!, token, isFirst, listener);
    const windowMs = isFirst ? RELEASE_WINDOW_MS : this.remainingMs;
    this.#attempts = new Release(this.#context, undefined, create, windowMs, (result) => {
      this.#attempts = undefined;
      if (!this.#stopped) onEnd(result);
    });
    if (!isFirst) this.#attempts.confineTo(this);
    this.#attempts.attempt();
  }
}
