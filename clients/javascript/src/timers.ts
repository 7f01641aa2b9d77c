// Timers that run in real time, as the server does, even while a test runner fakes those of the
// program.

import { Socket } from "node:net";
import timers from "node:timers";
import { scheduler } from "node:timers/promises";
import { MessageChannel } from "node:worker_threads";

interface Timers {
  /**
   * Calls `run` after `ms`, and returns a function that cancels the timer. With `isAwaited`, the
   * timer keeps the process alive.
   */
  readonly startTimer: (run: () => void, ms: number, isAwaited: boolean) => () => void;
  /** Calls `run` after the event loop has polled for I/O. */
  readonly soon: (run: () => void) => void;
}

// Capture the functions now, so that fake timers installed later don't affect them.
const { setTimeout, clearTimeout, setImmediate } = timers;

const plain: Timers = {
  startTimer(run, ms, isAwaited) {
    const timer = setTimeout(run, ms);
    if (!isAwaited) timer.unref();
    return () => clearTimeout(timer);
  },
  soon: (run) => void setImmediate(run),
};

/**
 * Slower timers for when fakes are already installed. They use socket timeouts, which test runners
 * don't fake. A socket timeout doesn't keep the process alive, so a timer with `isAwaited` also
 * holds a message port open.
 */
const unfakeable: Timers = {
  startTimer(run, ms, isAwaited) {
    const socket = new Socket();
    const port = isAwaited ? new MessageChannel().port1 : undefined;
    const cancel = (): void => {
      socket.removeAllListeners("timeout").destroy();
      port?.close();
    };

    port?.ref();
    socket.setTimeout(ms, () => {
      cancel();
      run();
    });
    return cancel;
  },
  soon: (run) => void scheduler.yield().then(run),
};

/** Whether the captured timers are real. Fakes are recognised by their different function names. */
const areReal = Object.entries({ setTimeout, clearTimeout, setImmediate }).every(
  ([name, found]) => found.name === name,
);

export const { startTimer, soon } = areReal ? plain : unfakeable;

/** Resolves after the event loop has polled for I/O. */
export function nextTurn(): Promise<void> {
  return new Promise(soon);
}
