// The timestamps that let a resent acquire keep its place in the queue. Protocol, "Note".

/** The queue position of a call with a wait. */
export interface QueuePosition {
  /** When the call's acquire was first sent, on the broker's {@link EnqueueClock}. 0 until then. */
  firstSentAt: number;
}

/**
 * The monotonic clock in microseconds. No two calls of a broker get the same time, and none gets 0.
 */
export class EnqueueClock {
  #last = 0;

  /** Returns a unique timestamp for an acquire that is being sent for the first time. */
  take(nowMs: number): number {
    this.#last = Math.max(this.#last + 1, Math.floor(nowMs * 1000));
    return this.#last;
  }

  /**
   * Returns the current time for a queue position hint. It is at least as late as every timestamp
   * from `take`.
   */
  read(nowMs: number): number {
    return Math.max(this.#last, Math.floor(nowMs * 1000));
  }
}
