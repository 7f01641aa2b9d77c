// @ts-check
"use strict";

const { spawn } = require("node:child_process");
const { accessSync, constants: files } = require("node:fs");
const { constants } = require("node:os");
const { programPath } = require("./index.js");

const CALLER = process.ppid;
/** What shells return for a program that cannot be started. */
const NOT_STARTED = 127;
/** A shell adds the number of a signal to this. */
const SIGNALLED = 128;
/** @type {NodeJS.Signals[]} */
const UNIX_SIGNALS = ["SIGHUP", "SIGINT", "SIGQUIT", "SIGTERM", "SIGUSR1", "SIGUSR2"];
/** @type {NodeJS.Signals[]} */
const CONSOLE_SIGNALS = ["SIGBREAK", "SIGINT"];
/** Interval at which the process that has started this one is looked at. */
const CALLER_PAUSE_MILLISECONDS = 100;

/**
 * Runs a program with the arguments, streams and signals of this process, and ends as it does.
 *
 * @param {string} name
 */
function run(name) {
  /** @param {unknown} error */
  const fail = (error) => {
    console.error(`${name}: ${error instanceof Error ? error.message : error}`);
    process.exit(NOT_STARTED);
  };
  try {
    const path = programPath(name);
    const words = process.argv.slice(2);
    // A failed execve aborts the process.
    accessSync(path, files.X_OK);
    // From Node.js 22.15 on, the program takes the place of this process, so nothing has to be passed on.
    if (process.platform !== "win32") process.execve?.(path, [path, ...words], process.env);
    supervise(path, words).on("error", fail);
    if (name === "ticketing-server" && words[0] === "dev" && !words.includes("--stop-with-input")) endWithCaller();
  } catch (error) {
    fail(error);
  }
}

/**
 * @param {string} path
 * @param {string[]} words
 * @returns {import("node:child_process").ChildProcess}
 */
function supervise(path, words) {
  // A console of Windows signals the child too, and `kill` would end it at once.
  const isWindows = process.platform === "win32";
  const signals = isWindows ? CONSOLE_SIGNALS : UNIX_SIGNALS;
  // Before the start, so that no signal ends this process and leaves the child.
  for (const signal of signals) process.on(signal, () => isWindows || child.kill(signal));
  const child = spawn(path, words, { stdio: "inherit" });
  return child.on("exit", (code, signal) => {
    process.exitCode = signal === null ? (code ?? 1) : SIGNALLED + constants.signals[signal];
    if (signal === null) return;
    // A shell ends its script only if its child died of the signal.
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  });
}

/** `dev` ends with its parent, which is this process. So this process ends with its own. */
function endWithCaller() {
  setInterval(() => isCallerAlive() || process.exit(), CALLER_PAUSE_MILLISECONDS).unref();
}

/** @returns {boolean} */
function isCallerAlive() {
  // On Unix, another process adopts an orphan.
  if (process.platform !== "win32") return process.ppid === CALLER;
  try {
    return process.kill(CALLER, 0);
  } catch (error) {
    return /** @type {NodeJS.ErrnoException} */ (error).code !== "ESRCH";
  }
}

module.exports = { run };
