// The times by which a request that is sent again keeps its place in the queue. Protocol, "Note".

/** The queue position of a call with a wait. */
export interface QueuePosition {
  /** When its acquire was first sent, on the broker's {@link EnqueueClock}. 0 until then. */
  firstSentAt: number;
}

/** The monotonic clock in microseconds. No two calls of a broker get the same time, and none gets 0. */
export class EnqueueClock {
  #last = 0;

  /** Returns the time of a first sending. */
  take(nowMs: number): number {
    this.#last = Math.max(this.#last + 1, Math.floor(nowMs * 1000));
    return this.#last;
  }

  /** Returns the time of a queue position hint, which is before no first sending. */
  read(nowMs: number): number {
    return Math.max(this.#last, Math.floor(nowMs * 1000));
  }
}
