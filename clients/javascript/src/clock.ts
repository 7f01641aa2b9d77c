// The only file that reads a clock. It reads the real ones, even while a test runner fakes the program's.

import { performance } from "node:perf_hooks";
import { runInNewContext } from "node:vm";
import { TIMER_DEFER_MS } from "./limits.js";
import type { Once } from "./once.js";
import { startTimer } from "./timers.js";

const monotonicNow = performance.now.bind(performance);

/** The `Date` of another context, which no fake replaces. A fake that is set ahead would look like a suspension. */
export const wallClock = runInNewContext("Date") as { now(): number };

/** Returns the monotonic time in milliseconds. */
export function now(): number {
  return monotonicNow();
}

/** A time on two clocks, in milliseconds. */
export interface Moment {
  readonly monotonic: number;
  readonly wall: number;
}

// Both functions read the clocks in the order in which a delay between the two readings cannot look like a suspension.

export function moment(): Moment {
  return { monotonic: now(), wall: wallClock.now() };
}

/** Returns by how much more the wall clock has advanced since then than the monotonic one. */
export function unseenSince({ monotonic, wall }: Moment): number {
  return wallClock.now() - wall - (now() - monotonic);
}

/** Node.js runs a longer timer at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** Calls `ring` after a time. Unlike a plain timer, it is never early. */
export class Alarm {
  /** Alarms that are set, and have no timer yet. */
  static readonly #deferred = new Set<Alarm>();
  static #isDeferring = false;

  readonly #ring: () => void;
  #due = 0;
  #cancel: (() => void) | undefined;

  constructor(
    ring: () => void,
    /** Whether the process stays alive until it rings. */
    public isAwaited = true,
  ) {
    this.#ring = ring;
  }

  /** Replaces the time that was set before. */
  set(ms: number): void {
    this.clear();
    this.#due = now() + ms;
    this.#start(ms);
  }

  /** Like `set`, for an alarm that is usually cleared soon. Meanwhile, something else must keep the process alive. */
  setLimit(ms: number): void {
    if (ms <= TIMER_DEFER_MS) return this.set(ms);
    this.clear();
    this.#due = now() + ms;
    Alarm.#deferred.add(this);
    if (Alarm.#isDeferring) return;
    Alarm.#isDeferring = true;
    startTimer(() => Alarm.#startDeferred(), TIMER_DEFER_MS, false);
  }

  clear(): void {
    Alarm.#deferred.delete(this);
    this.#cancel?.();
  }

  static #startDeferred(): void {
    Alarm.#isDeferring = false;
    // One that rings may clear or set others.
    for (const alarm of [...Alarm.#deferred]) if (Alarm.#deferred.delete(alarm)) alarm.#ringIfDue();
  }

  #ringIfDue(): void {
    const left = this.#due - now();
    if (left > 0) this.#start(left);
    else this.#ring();
  }

  #start(ms: number): void {
    this.#cancel = startTimer(
      () => this.#ringIfDue(),
      // A timer can be 1 ms early. Starting it again would let alarms that were set later for the same time ring first.
      Math.min(Math.max(0, Math.ceil(ms)) + 1, TIMER_MS_MAX),
      this.isAwaited,
    );
  }
}

/** Waits for `ms`, or until `end` happens. */
export function pause(ms: number, end: Once): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      alarm.clear();
      end.unwatch(done);
      resolve();
    };
    const alarm = new Alarm(done);
    if (end.happened) return done();
    end.watch(done);
    alarm.set(ms);
  });
}
