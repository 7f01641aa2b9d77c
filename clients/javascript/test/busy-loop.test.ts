// A long hold beside work that blocks the event loop. The server is a real one, because a scripted one would be blocked too.

import assert from "node:assert/strict";
import { stat } from "node:fs/promises";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { startServer } from "../src/testing.js";

const LEASE_SECONDS = 9;
/** As 8 s are to a lease of 30 s. */
const STEP_MS = 2_400;
const STEP_COUNT = 5;

function block(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

/** The result is there before the event loop looks for it, which is the worst case. */
function fastFileOperation(): Promise<unknown> {
  const result = stat(".");
  block(20);
  return result;
}

for (const [kind, pass] of [
  ["the next turn", nextTurn],
  ["a file", fastFileOperation],
] as const) {
  test(`a hold outlasts its lease while the work blocks the event loop in steps, and awaits ${kind}`, async (context) => {
    const server = await startServer({ longHolds: true });
    context.after(() => server.stop());
    const ticket = await server.broker().acquire("k", { wait: 5, lease: LEASE_SECONDS, holdMax: 600 });
    for (let step = 1; step <= STEP_COUNT; step += 1) {
      await pass();
      block(STEP_MS);
      assert.ok(!ticket.signal.aborted, `the hold has ended in step ${step}`);
    }
    assert.equal(await ticket.release(), "released");
  });
}
