// Runs `ticketing-server dev` as a child process. BEHAVIOUR.md, "Test servers".

import { spawn, type ChildProcessWithoutNullStreams } from "node:child_process";
import { startTimer } from "./timers.js";

/** Time for the server to print its URL. */
const START_MS_MAX = 30_000;
/** How long the server gets to stop before it is killed. */
const STOP_MS_MAX = 5_000;
/**
 * How long to keep reading output after the server exits. One of its child processes could keep the
 * pipes open forever.
 */
const DRAIN_MS_MAX = 1_000;
/** How much is kept of the server's first output line, and of the end of its standard error. */
const OUTPUT_CHARACTER_COUNT_MAX = 65_536;
const URL_PREFIX = "TICKETING_URL=";

export class DevProcess {
  readonly #child: ChildProcessWithoutNullStreams;
  /** Resolves when the process has ended, or could not start. */
  readonly #ended: Promise<void>;
  #startError: Error | undefined;
  #errors = "";
  #stopped: Promise<void> | undefined;

  constructor(program: string, flags: readonly string[]) {
    const child = spawn(program, ["dev", "--stop-with-input", ...flags], { windowsHide: true });
    this.#child = child;

    child.stdin.on("error", () => undefined);
    child.stderr.setEncoding("utf8").on("data", (text: string) => {
      this.#errors = (this.#errors + text).slice(-OUTPUT_CHARACTER_COUNT_MAX);
    });

    child.on("error", (error) => (this.#startError ??= error));
    child.on("exit", () => {
      const close = (): void => [child.stdout, child.stderr].forEach((pipe) => pipe.destroy());
      child.on("close", startTimer(close, DRAIN_MS_MAX, true));
    });
    this.#ended = new Promise((resolve) => child.on("close", () => resolve()));
  }

  /**
   * Waits until the server is ready, and returns its URL. On failure, stops the process and throws.
   * `remedy` is the advice to show if the program can't be started.
   */
  async ready(remedy: string, startMsMax = START_MS_MAX): Promise<string> {
    const child = this.#child;
    const late = Promise.withResolvers<{ reason: string }>();
    const timeout = { reason: `was not ready after ${startMsMax / 1000} s` };
    const cancelLimit = startTimer(() => late.resolve(timeout), startMsMax, true);
    const early = this.#ended.then(() => ({
      reason: `ended (${child.signalCode ?? `status ${String(child.exitCode)}`})`,
    }));

    const first = await Promise.race([this.#firstLine(), late.promise, early]);
    cancelLimit();

    if (typeof first === "string" && first.startsWith(URL_PREFIX)) {
      // A forgotten server must not keep the test process alive. The server stops when that process
      // exits, because its standard input closes.
      for (const handle of [child, child.stdin, child.stdout, child.stderr]) {
        (handle as { unref?(): unknown }).unref?.();
      }
      return first.slice(URL_PREFIX.length).trim();
    }

    await this.stop();
    const cause = this.#startError;
    if (cause !== undefined) {
      throw new Error(`${child.spawnfile} cannot be started (${cause.message}); ${remedy}`, {
        cause,
      });
    }
    const reason =
      typeof first === "string" ? `printed another first line than ${URL_PREFIX}` : first.reason;
    throw new Error(`\`${child.spawnfile} dev\` ${reason}; its standard error:\n${this.#errors}`);
  }

  /** Stops the process, killing it after `stopMsMax`, and resolves when it has ended. */
  stop(stopMsMax = STOP_MS_MAX): Promise<void> {
    this.#stopped ??= this.#stop(stopMsMax);
    return this.#stopped;
  }

  async #stop(stopMsMax: number): Promise<void> {
    const child = this.#child;
    child.ref();
    child.stdin.destroy();

    // Send no signal on Windows, where that would kill the server before it removes its files.
    if (process.platform !== "win32" && child.pid !== undefined) child.kill("SIGTERM");

    const cancelLimit = startTimer(() => child.kill("SIGKILL"), stopMsMax, true);
    await this.#ended;
    cancelLimit();
  }

  /**
   * Resolves with the server's first output line. Later output is still read, so that a full pipe
   * can't block the server.
   */
  #firstLine(): Promise<string> {
    return new Promise((resolve) => {
      let start = "";
      this.#child.stdout.setEncoding("utf8").on("data", (text: string) => {
        start = (start + text).slice(0, OUTPUT_CHARACTER_COUNT_MAX);
        if (start.includes("\n")) resolve(start.slice(0, start.indexOf("\n")));
      });
    });
  }
}
