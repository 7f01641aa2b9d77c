// @ts-check
"use strict";

const { spawn } = require("node:child_process");
const { accessSync, constants: files, statSync } = require("node:fs");
const { constants } = require("node:os");
const { isatty } = require("node:tty");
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
/** What the keys of a terminal send to a whole job. */
const KEY_SIGNALS = ["SIGINT", "SIGQUIT"];
/** Interval at which the process that has started this one is looked at. */
const CALLER_PAUSE_MILLISECONDS = 100;
/** What the server returns for wrong settings. */
const WRONG_SETTINGS = 78;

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
    const own = name === "ticketing-server" ? words.slice(0, words.concat("--").indexOf("--")) : [];
    refuseUsedPipe(own, path);
    // From Node.js 22.15 on, the program takes the place of this process, so nothing has to be passed on.
    if (process.platform !== "win32") process.execve?.(path, [path, ...words], process.env);
    const stopsWithInput = own.includes("--stop-with-input");
    supervise(path, words, stopsWithInput && !isatty(0)).on("error", fail);
    if (isDev(own) && !stopsWithInput) endWithCaller();
  } catch (error) {
    fail(error);
  }
}

/**
 * From 20.6 on, Node.js reads the file of every `--env-file`, even of one that is meant for the script. It would leave a pipe
 * empty, and the server would start without its settings.
 *
 * @param {string[]} words
 * @param {string} path
 */
function refuseUsedPipe(words, path) {
  const [major = 0, minor = 0] = process.versions.node.split(".").map(Number);
  if (major < 20 || (major === 20 && minor < 6)) return;
  const named = words.map((word, at) => (words[at - 1] === "--env-file" ? word : /^--env-file=(.*)/s.exec(word)?.[1]));
  const pipe = named.find((file) => file !== undefined && statSync(file, { throwIfNoEntry: false })?.isFIFO());
  if (pipe === undefined) return;
  console.error(`ticketing-server: --env-file: ${pipe}: Node.js has already read this pipe; name a file, or run ${path} directly`);
  process.exit(WRONG_SETTINGS);
}

/**
 * Whether the command is `dev`. Flags with their values may stand before it.
 *
 * @param {string[]} words
 * @returns {boolean}
 */
function isDev(words) {
  const before = words[words.indexOf("dev") - 1] ?? "";
  const isValue = /^--[^=]+$/.test(before) && before !== "--long-holds";
  return words.includes("dev") && !isValue;
}

/**
 * @param {string} path
 * @param {string[]} words
 * @param {boolean} outlivesKeys whether the program is not to be stopped by a Ctrl-C for the caller
 * @returns {import("node:child_process").ChildProcess}
 */
function supervise(path, words, outlivesKeys) {
  // A console of Windows signals the child too, and `kill` would end it at once.
  const isWindows = process.platform === "win32";
  const signals = isWindows ? CONSOLE_SIGNALS : UNIX_SIGNALS;
  // Before the start, so that no signal ends this process and leaves the child.
  for (const signal of signals) process.on(signal, () => isWindows || (outlivesKeys && KEY_SIGNALS.includes(signal)) || child.kill(signal));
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
