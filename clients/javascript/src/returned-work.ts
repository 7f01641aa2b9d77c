// Waits for the unfinished work that a block has returned, or refuses it. BEHAVIOUR.md, "What a
// block returns".

import { pause } from "./clock.js";
import { InvalidInputError } from "./errors.js";
import { watchFailure } from "./ignored-failure.js";
import { Once } from "./once.js";
import type { Ticket } from "./ticket.js";
import { unfinishedWork, type LazyKind, type Unfinished } from "./unfinished.js";

/** What the error messages call the block. */
type BlockName = "function" | "job" | "routine";

export class ReturnedWork {
  readonly #work: Unfinished;
  readonly #handedOver = new Once();

  private constructor(work: Unfinished) {
    this.#work = work;
  }

  /** Returns `undefined` if a block's result is plain data. */
  static in(result: unknown): ReturnedWork | undefined {
    const work = unfinishedWork(result);
    return work === undefined ? undefined : new ReturnedWork(work);
  }

  /**
   * Waits until the running work or the lease has ended. Even a long hold waits for one lease at
   * most, because the work may be waiting for the release. The ticket's lease is then cut short, so
   * the caller must check the ticket afterwards.
   *
   * @throws InvalidInputError if some of the work hasn't begun.
   */
  async finish(ticket: Ticket, leaseSeconds: number, block: BlockName): Promise<void> {
    const { lazy, promises } = this.#work;
    // A block that has released its own lock means its work to continue without the lock.
    if (promises.length > 0 && !ticket.isReleasedInTime) await this.#wait(ticket, leaseSeconds);

    if (lazy !== undefined) {
      const problem = problemAndRemedy(lazy, block);
      throw new InvalidInputError(
        `the ${block} returned ${problem}. The ${block} itself has already run`,
      );
    }
  }

  /** Call this just before the block form ends, to report the failures that its caller ignores. */
  handOver(): void {
    this.#handedOver.happen();
  }

  async #wait(ticket: Ticket, leaseSeconds: number): Promise<void> {
    const { promises } = this.#work;
    const over = new Once();
    const stop = (): void => over.happen();

    let runningCount = promises.length;
    const onEnd = (): void => {
      runningCount -= 1;
      if (runningCount === 0) stop();
    };
    for (const promise of promises) {
      promise.then(onEnd, (reason: unknown) => {
        watchFailure(promise, reason, this.#handedOver);
        onEnd();
      });
    }

    const { signal } = ticket;
    if (signal.aborted) return;

    signal.addEventListener("abort", stop);
    await pause(leaseSeconds * 1000, over);
    signal.removeEventListener("abort", stop);

    if (runningCount === 0) return;
    ticket.cutShort({
      subject: `the wait of ${leaseSeconds} s (one lease) for the returned promises`,
      remedy: "await them before you return",
    });
  }
}

function problemAndRemedy(kind: LazyKind, block: BlockName): string {
  switch (kind) {
    case "generator":
      return `a generator, whose body would run without the lock; iterate over it inside the ${block}`;
    case "observable":
      // A Nest interceptor must still return an Observable, or the interceptors around it fail.
      return (
        "an Observable, which would run without the lock; return lastValueFrom(observable), " +
        "and if you need an Observable, wrap the awaited result in of()"
      );
    case "queries":
      // After a rejection, `Promise.all` would leave the other queries running without the lock.
      return (
        "an array of query builders or other thenables, which would run without the lock; " +
        `await Promise.allSettled(array) inside the ${block}, and check each result`
      );
  }
}
