// @ts-check
"use strict";

const { spawn } = require("node:child_process");
const { accessSync, constants: files, statSync } = require("node:fs");
const { programPath } = require("./index.js");

const CALLER = process.ppid;
/** What shells return for a program that cannot be started. */
const NOT_STARTED = 127;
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
    // The program takes the place of this process, so nothing has to be passed on. Windows can't do that.
    if (process.platform !== "win32") process.execve?.(path, [path, ...words], process.env);
    // A console signals the child too, so this process only has to outlive it.
    for (const signal of ["SIGBREAK", "SIGINT"]) process.on(signal, () => {});
    const child = spawn(path, words, { stdio: "inherit" });
    child.on("error", fail).on("exit", (code) => (process.exitCode = code ?? 1));
    if (isDev(own) && !own.includes("--stop-with-input")) endWithCaller();
  } catch (error) {
    fail(error);
  }
}

/**
 * Node.js reads the file of every `--env-file`, even of one that is meant for the script. It would leave a pipe
 * empty, and the server would start without its settings.
 *
 * @param {string[]} words
 * @param {string} path
 */
function refuseUsedPipe(words, path) {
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

/** `dev` ends with its parent, which is this process. So this process ends with its own. */
function endWithCaller() {
  setInterval(() => isCallerAlive() || process.exit(), CALLER_PAUSE_MILLISECONDS).unref();
}

/** @returns {boolean} */
function isCallerAlive() {
  try {
    return process.kill(CALLER, 0);
  } catch (error) {
    return /** @type {NodeJS.ErrnoException} */ (error).code !== "ESRCH";
  }
}

module.exports = { run };
