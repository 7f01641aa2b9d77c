// Timers that run in real time, as the server does, even while a test runner fakes those of the program.

import { Socket } from "node:net";
import timers from "node:timers";
import { scheduler } from "node:timers/promises";
import { MessageChannel } from "node:worker_threads";

interface Timers {
  /** Calls `run` after `ms`. Returns a function that cancels this. The process stays alive for a timer that is awaited. */
  readonly startTimer: (run: () => void, ms: number, isAwaited: boolean) => () => void;
  /** Calls `run` after the event loop has looked for I/O. */
  readonly soon: (run: () => void) => void;
}

// Fakes that are installed later replace the module's properties, and not these.
const { setTimeout, clearTimeout, setImmediate } = timers;

const plain: Timers = {
  startTimer(run, ms, isAwaited) {
    const timer = setTimeout(run, ms);
    if (!isAwaited) timer.unref();
    return () => clearTimeout(timer);
  },
  soon: (run) => void setImmediate(run),
};

/** Slower, but no test runner fakes the timeout of a socket. That keeps no process alive, so an open port does. */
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

/** A fake has another name than the function that it replaces. */
const areReal = Object.entries({ setTimeout, clearTimeout, setImmediate }).every(([name, found]) => found.name === name);

export const { startTimer, soon } = areReal ? plain : unfakeable;

/** Resolves after the event loop has looked for I/O. */
export function nextTurn(): Promise<void> {
  return new Promise(soon);
}
