// Tests of the warning of a long wait that no server takes.

import assert from "node:assert/strict";
import { performance } from "node:perf_hooks";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { Received } from "./support/server.js";

// The client keeps the clock that it finds when it is loaded.
let skippedMs = 0;
const realNow = performance.now.bind(performance);
performance.now = () => realNow() + skippedMs;
const { cluster, connect, friendly, serve } = await import("./support/broker.js");
const { Redlock } = await import("../src/adapters/redlock.js");
performance.now = realNow;

const WEEK = { waitMax: 7 * 24 * 3600, lease: 250 };
const PATIENT = { timeout: 60_000 };
const NO_LEADER = Buffer.from([4]);
/** Too short for a request to count as taken. */
const REFUSAL_MS = 1_000;

function recordWarnings(t: TestContext): string[] {
  const warnings: string[] = [];
  const record = ({ message }: Error): void => void warnings.push(message);
  process.on("warning", record);
  t.after(() => process.off("warning", record));
  return warnings;
}

async function until(t: TestContext, condition: () => boolean): Promise<void> {
  while (!condition()) await sleep(5, undefined, { signal: t.signal });
}

/** Refuses acquires, each after `ms` of the client's time, until `isOver`. */
function refusing(refuse: (request: Received) => void, isOver: () => boolean, ms = REFUSAL_MS): (request: Received) => void {
  const answer = friendly();
  return (request) => {
    if (request.op !== "A" || isOver()) return answer(request);
    skippedMs += ms;
    refuse(request);
  };
}

function noLeader({ peer, requestId }: Received): void {
  peer.reply("E", requestId, NO_LEADER);
}

test("without a connection, redlock's endless waits cause one warning with the address", PATIENT, async (t) => {
  const warnings = recordWarnings(t);
  const { address } = await serve({ hello: Buffer.alloc(64) });
  const redlock = new Redlock([connect(address)], { retryCount: -1 });
  for (const key of ["a\u001b", "b"]) redlock.acquire([key], 1_000).catch(() => undefined);
  skippedMs += 10_000;
  await until(t, () => warnings.length > 0);
  assert.equal(warnings.length, 1);
  assert.match(warnings[0]!, /^still waiting for "a\\u001b", but no server has taken the request for \d\d s: no server could/);
  assert.ok(warnings[0]!.includes(address));
});

test("the warning names a leader that cannot be reached, and is repeated after a minute", PATIENT, async (t) => {
  const warnings = recordWarnings(t);
  const redirect = ({ peer, requestId }: Received): void => peer.reply("M", requestId, Buffer.from([2]));
  const { nodes, broker } = await cluster([0, 1, 2], () => ({ onRequest: refusing(redirect, () => warnings.length > 1) }));
  await nodes[2]!.stop();
  process.once("warning", () => (skippedMs += 60_000));
  await broker.acquire("k", WEEK);
  assert.equal(warnings.length, 2);
  for (const warning of warnings) assert.match(warning, / s: the leader \(slot 2\) at .* cannot be reached/);
});

test("a request that has stood in a queue causes no warning when it is refused or lost", PATIENT, async (t) => {
  const warnings = recordWarnings(t);
  const ends = [noLeader, ({ peer }: Received): void => void peer.socket.destroy()];
  const end = (request: Received): void => ends.pop()!(request);
  const server = await serve({ onRequest: refusing(end, () => ends.length === 0, 100_000) });
  await connect(server.address).acquire("k", WEEK);
  assert.deepEqual(warnings, []);
});

test("redlock's endless retry warns of a full server", PATIENT, async (t) => {
  const warnings = recordWarnings(t);
  const busy = ({ peer, requestId }: Received): void => peer.reply("B", requestId);
  const server = await serve({ onRequest: refusing(busy, () => warnings.length > 0) });
  await (await new Redlock([connect(server.address)], { retryCount: -1 }).acquire(["k"], 200_000)).release();
  assert.match(warnings[0]!, /^still waiting for "k", .* s: the server is at capacity/);
});

test("a handler that throws or never finishes disturbs neither the wait nor a hold", PATIENT, async (t) => {
  const thrown: Error[] = [];
  process.setUncaughtExceptionCaptureCallback((error) => thrown.push(error as Error));
  t.after(() => process.setUncaughtExceptionCaptureCallback(null));
  // eslint-disable-next-line @typescript-eslint/no-misused-promises
  process.once("warning", () => new Promise(() => undefined));
  process.once("warning", (warning) => {
    throw warning;
  });
  const server = await serve({ onRequest: friendly() });
  const broker = connect(server.address);
  const hold = await broker.acquire("held", { ...WEEK, holdMax: 3600 });
  server.script.onRequest = refusing(noLeader, () => thrown.length > 0);
  await broker.acquire("k", WEEK);
  assert.match(thrown[0]!.message, / s: no server grants locks now/);
  assert.equal(hold.signal.aborted, false);
  assert.equal(await hold.release(), "released");
});
