// Waits for the unfinished work that a block has returned, or refuses it. BEHAVIOUR.md, "What a
// block returns".

import { pause } from "./clock.js";
import { InvalidInputError } from "./errors.js";
import { Once } from "./once.js";
import type { Ticket } from "./ticket.js";
import type { LazyKind, Unfinished } from "./unfinished.js";

/** What the error messages call the block. */
type BlockName = "function" | "job" | "routine";

/**
 * Waits until the running work or the lease has ended. Even a long hold waits for one lease at most,
 * because the work may be waiting for the release. The ticket's lease is then cut short, so the
 * caller must check the ticket afterwards.
 *
 * @throws the earliest failure of the running work, or else InvalidInputError if some of the work
 * hasn't begun.
 */
export async function finishWork(
  { lazy, promises }: Unfinished,
  ticket: Ticket,
  leaseSeconds: number,
  block: BlockName,
): Promise<void> {
  // A block that has released its own lock means its work to continue without the lock.
  if (promises.length > 0 && !ticket.isReleasedInTime) await wait(promises, ticket, leaseSeconds);

  if (lazy !== undefined) {
    throw new InvalidInputError(
      `the ${block} returned ${problemAndRemedy(lazy, block)}. The ${block} itself has already run`,
    );
  }
}

async function wait(
  promises: Unfinished["promises"],
  ticket: Ticket,
  leaseSeconds: number,
): Promise<void> {
  const over = new Once();
  const stop = (): void => over.happen();
  const failures: unknown[] = [];
  let runningCount = promises.length;
  const onEnd = (): void => {
    runningCount -= 1;
    if (runningCount === 0) stop();
  };
  for (const promise of promises) {
    promise.then(onEnd, (reason: unknown) => {
      // Work that the signal has stopped must not hide the end of the lease.
      if (!over.happened) failures.push(reason);
      onEnd();
    });
  }

  // A program's tests may stub `acquire` with a fake ticket, which lacks these members.
  const maybeFake: Partial<Ticket> = ticket;
  const { signal } = maybeFake;
  if (signal?.aborted === true) return;

  signal?.addEventListener("abort", stop);
  await pause(leaseSeconds * 1000, over);
  signal?.removeEventListener("abort", stop);

  if (runningCount > 0) {
    maybeFake.cutShort?.({
      subject: `the wait of ${leaseSeconds} s (one lease) for the returned promises`,
      remedy: "await them before you return",
    });
  }
  if (failures.length > 0) throw failures[0];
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
