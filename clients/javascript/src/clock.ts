// Clocks and alarms that use real time, even while a test runner fakes the program's clocks.

import { performance } from "node:perf_hooks";
import { runInNewContext } from "node:vm";
import { NO_CALL } from "./events.js";
import { TIMER_DEFER_MS } from "./limits.js";
import type { Once } from "./once.js";
import { startTimer } from "./timers.js";

const monotonicNow = performance.now.bind(performance);

/**
 * `Date` from a fresh VM context, which fake timers don't replace. Advancing a fake clock would
 * otherwise look as if the machine had been suspended.
 */
export const wallClock = runInNewContext("Date") as { now(): number };

/** Returns the monotonic time in milliseconds. */
export function now(): number {
  return monotonicNow();
}

/** One instant, read on both the monotonic and the wall clock, in milliseconds. */
export interface Moment {
  readonly monotonic: number;
  readonly wall: number;
}

// `moment` and `unseenSince` read the two clocks in opposite orders, so that a delay between the
// readings can't look like a suspension.

export function moment(): Moment {
  return { monotonic: now(), wall: wallClock.now() };
}

/**
 * Returns how many milliseconds the wall clock has gained on the monotonic clock since the given
 * moment.
 */
export function unseenSince({ monotonic, wall }: Moment): number {
  return wallClock.now() - wall - (now() - monotonic);
}

/**
 * Returns how many milliseconds the event loop has spent running code. The time that it waits for
 * events doesn't count, even if the process is stopped meanwhile.
 */
export function busyMs(): number {
  return performance.eventLoopUtilization().active;
}

/** The longest delay that `setTimeout` supports. Node.js fires longer timers immediately. */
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
    /** Whether the alarm keeps the process alive. */
    public isAwaited = true,
  ) {
    this.#ring = ring;
  }

  /** Sets the alarm to ring in `ms`, replacing any earlier setting. */
  set(ms: number): void {
    this.clear();
    this.#due = now() + ms;
    this.#start(ms);
  }

  /**
   * A cheaper `set` for timeouts that are usually cleared soon. The timer is created up to
   * `TIMER_DEFER_MS` later, and until then the alarm doesn't keep the process alive.
   */
  setLimit(ms: number): void {
    if (ms <= TIMER_DEFER_MS) return this.set(ms);

    this.clear();
    this.#due = now() + ms;
    Alarm.#deferred.add(this);

    if (Alarm.#isDeferring) return;
    Alarm.#isDeferring = true;
    // All calls share this timer, so their alarms must not inherit the first caller's context.
    NO_CALL.runInAsyncScope(() => startTimer(() => Alarm.#startDeferred(), TIMER_DEFER_MS, false));
  }

  clear(): void {
    Alarm.#deferred.delete(this);
    this.#cancel?.();
  }

  static #startDeferred(): void {
    Alarm.#isDeferring = false;
    // Iterate over a copy, because an alarm's callback may clear or set other alarms.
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
      // Add 1 ms, because a timer can fire that much early. Restarting an early timer would change
      // the order of alarms that are due together.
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
