// Tests of the adapter for redlock that need a certain answer at a certain moment.

import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import Redlock, { ExecutionError } from "../src/adapters/redlock.js";
import { ClosedError } from "../src/index.js";
import { connect, friendly, serve } from "./support/broker.js";
import { until, type Received, type ScriptedServer } from "./support/server.js";

const MINUTE_MS = 60_000;
const NOT_ACTIVE = Buffer.from([3]);

/** Starts a server that leaves requests with this opcode to the test, and confirms all others. */
async function start(
  op: string,
  onRequest: (request: Received) => void = () => undefined,
): Promise<{ redlock: Redlock; server: ScriptedServer; lines: string[]; seen: () => Received[] }> {
  const answer = friendly();
  // A probe is an `R` too, and its key begins with a zero.
  const isChosen = (request: Received): boolean => request.op === op && request.frame[19] !== 0;
  const server = await serve({ onRequest: (request) => (isChosen(request) ? onRequest(request) : answer(request)) });
  const lines: string[] = [];
  const redlock = new Redlock([connect(server.address)], { retryCount: 150, logger: { error: (line) => lines.push(line) } });
  return { redlock, server, lines, seen: () => server.requests.filter(isChosen) };
}

for (const [fate, isLoss, first] of [
  ["was lost", false, ({ peer }: Received) => void peer.socket.destroy()],
  ["was answered with I", false, ({ peer, requestId }: Received) => peer.reply("I", requestId)],
  ["reached a node that does not serve", true, ({ peer, requestId }: Received) => peer.reply("E", requestId, NOT_ACTIVE)],
] as const) {
  test(`N after a release that ${fate} is ${isLoss ? "a" : "no"} loss`, async () => {
    let count = 0;
    const { redlock, lines } = await start("R", (request) =>
      ++count === 1 ? first(request) : request.peer.reply("N", request.requestId),
    );
    const work = redlock.using(["a"], MINUTE_MS, () => Promise.resolve());
    await (isLoss ? assert.rejects(work, ExecutionError) : work);
    assert.equal(lines.length, isLoss ? 1 : 0);
  });
}

test("an unconfirmed release does not fail a routine that has run, and can be repeated", async () => {
  let isAway = true;
  const { redlock, lines } = await start("R", ({ peer, requestId }) => peer.reply(isAway ? "I" : "N", requestId));
  const lock = await redlock.acquire(["a"], MINUTE_MS);
  const [result] = await Promise.all([
    redlock.using(["b"], MINUTE_MS, () => Promise.resolve("done")),
    assert.rejects(lock.release(), { name: "ExecutionError", message: /no answer to the release/ }),
  ]);
  assert.deepEqual([result, lines.length], ["done", 2]);
  isAway = false;
  await lock.release();
  await assert.rejects(lock.release(), ExecutionError);
});

test("work that its lease covers sends no renewal, and the lease is as long as ever", async () => {
  const { redlock, server, seen } = await start("G");
  await redlock.using(["a"], MINUTE_MS, () => sleep(200));
  await (await (await redlock.acquire(["a"], MINUTE_MS)).extend(1_000)).release();
  assert.deepEqual(seen(), []);
  assert.deepEqual(
    server.requests.filter(({ op }) => op === "A").map(({ frame }) => frame[12]),
    [62, 62],
  );
});

test("a lock does not expire while its extension is on the way", async () => {
  const { redlock, seen } = await start("G");
  const lock = await (await redlock.acquire(["a"], MINUTE_MS)).extend(1_000);
  const extension = lock.extend(2 * MINUTE_MS);
  await sleep(1_100);
  await until(() => seen().length > 0, "the renewal");
  seen().at(-1)!.peer.reply("G", seen().at(-1)!.requestId);
  assert.ok((await extension).expiration > Date.now());
});

test("an extension without an answer ends with the release, or when the broker closes", async () => {
  const { redlock } = await start("G");
  const [released, kept] = [await redlock.acquire(["a"], MINUTE_MS), await redlock.acquire(["b"], MINUTE_MS)];
  const [overtaken] = await Promise.all([released.extend(2 * MINUTE_MS), released.release()]);
  assert.equal(overtaken.expiration, 0);
  await Promise.all([assert.rejects(kept.extend(2 * MINUTE_MS), ClosedError), redlock.quit()]);
  await assert.rejects(kept.extend(2 * MINUTE_MS), ClosedError);
  assert.ok(kept.expiration > Date.now());
});

test("a first renewal that is confirmed after the lease does not revive the lock", { timeout: MINUTE_MS }, async () => {
  const answered = Promise.withResolvers<undefined>();
  const { redlock, seen } = await start("G", ({ peer, requestId }) => {
    peer.reply("G", requestId);
    // Block until the lease has ended, but not the one that this renewal would begin. Blocking again would end a revived lock.
    if (seen().length === 1) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_500);
    answered.resolve(undefined);
  });

  const work = redlock.using(["a"], 1_000, async (signal) => {
    await Promise.race([answered.promise, once(signal, "abort")]);
    // A connection's answers arrive in order, so this grant follows the confirmation.
    await (await redlock.acquire(["b"], MINUTE_MS)).release();
  });

  await assert.rejects(work, { name: "ExecutionError", message: /has ended/ });
});

test("a free key is granted even if the program blocks the event loop for the whole wait", async () => {
  const { redlock } = await start("G");
  await redlock.acquire(["connected"], MINUTE_MS);
  // After this phase of the event loop, timers run before the request is written.
  await nextTurn();
  const call = redlock.acquire(["a"], MINUTE_MS, { retryCount: 5 });
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_200);
  assert.ok((await call).expiration > Date.now());
});
