// Plays one random program on the redlock adapter. tests/promises/contest.py describes the input and the output.

import { readSync, writeSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Broker } from "ticketing-client";
import { ExecutionError, Redlock } from "ticketing-client/redlock";

/**
 * @typedef {{ action: string, seconds: number, overlaps?: boolean, is_fault?: boolean }} Step
 * @typedef {{ address: string, name: string, may_queue: boolean, hold_max: number | null, steps: Step[] }} Program
 * @typedef {boolean | number | string} Outcome
 */

const CONNECT_SECONDS_MAX = 250;

/** @type {(text: string) => Program} */
const parse = JSON.parse;
const program = parse(process.argv[2] ?? "");
const broker = Broker.fromUrl(`ticketing://${program.address}`);
const redlock = new Redlock([broker], {
  retryCount: program.may_queue ? 10 : 0,
  holdMax: program.hold_max ?? undefined,
  // Most programs lose their lock.
  logger: { error: () => undefined },
});

/** @type {import("ticketing-client/redlock").Lock | undefined} */
let lock;
/** @type {AbortSignal | undefined} */
let signal;

/** Seconds on the system's monotonic clock, which the rival reads too. */
function now() {
  return Number(process.hrtime.bigint()) / 1e9;
}

/** @param {unknown} message */
function send(message) {
  writeSync(1, `${JSON.stringify(message)}\n`);
}

/**
 * Returns the outcome of a failed call. An unexpected error ends the player.
 *
 * @param {unknown} error
 */
function failure(error) {
  if (error instanceof ExecutionError) return error.name;
  throw error;
}

/** @type {(step: Step) => Promise<Outcome>} */
async function perform(step) {
  if (step.is_fault) {
    send({ fault: step });
    readSync(0, Buffer.alloc("done\n".length));
    return "done";
  }

  const ms = Math.round(step.seconds * 1000);
  switch (step.action) {
    case "sleep":
      return sleep(ms, "done");
    case "block":
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
      return "done";
    case "acquire":
      lock = await redlock.acquire([program.name], ms);
      return true;
    case "extend":
      lock = await lock?.extend(ms);
      return lock !== undefined;
    case "release":
      return (await lock?.release()) !== undefined;
    case "signal":
      return signal?.aborted === false;
    case "deadline": {
      // In this order, a stall between the readings can only make the deadline earlier.
      const before = now();
      const expiration = lock?.expiration ?? 0;
      return expiration !== 0 && before + (expiration - Date.now()) / 1000;
    }
    default:
      throw new Error(`the step "${step.action}" is unknown; add it to redlock-player.mjs`);
  }
}

/** @param {Step} step */
async function play(step) {
  const began = now();
  const outcome = await perform(step).catch(failure);
  send({ step, began, ended: now(), outcome });
}

/**
 * Plays the remaining steps as the routine of `using`, and reports the routine's end as a release.
 *
 * @type {(step: Step, routine: Step[]) => Promise<void>}
 */
async function playUsing(step, routine) {
  let call = { step, began: now() };
  const outcome = await redlock
    .using([program.name], step.seconds * 1000, async (given) => {
      send({ ...call, ended: now(), outcome: true });
      signal = given;
      await playAll(routine);

      call = { step: { action: "release", seconds: 0 }, began: now() };
      return true;
    })
    .catch(failure);
  send({ ...call, ended: now(), outcome });
}

/**
 * The event loop gets no turn between steps, because that would hide an adapter's reliance on timers.
 *
 * @type {(steps: Step[]) => Promise<void>}
 */
async function playAll(steps) {
  const background = [];
  for (const [index, step] of steps.entries()) {
    if (step.action === "using") return playUsing(step, steps.slice(index + 1));
    if (step.overlaps) background.push(play(step));
    else await play(step);
  }
  await Promise.all(background);
}

await broker.ready(CONNECT_SECONDS_MAX);
await playAll(program.steps);
send("end");
process.stdin.resume();
