// Tests of long waits that the conformance scenarios cannot make.

import assert from "node:assert/strict";
import { performance } from "node:perf_hooks";
import { test } from "node:test";
import type { AcquireOptions, Broker, BrokerLike } from "../src/index.js";
import { until, withdraws, type Received } from "./support/server.js";

// The client keeps the clock that it finds when it is loaded.
let skippedMs = 0;
const realNow = performance.now.bind(performance);
performance.now = () => realNow() + skippedMs;
const { connect, friendly, serve, silent, TIMES } = await import("./support/broker.js");
const { Redlock } = await import("../src/adapters/redlock.js");
performance.now = realNow;

const HOUR_MS = 3_600_000;
const WEEK = { waitMax: 7 * 24 * 3600, lease: 30 };

/** Loses the first acquire, and lets an hour pass at each of its first two withdrawals, which it refuses. */
function outage(onRefusal: () => void = () => undefined): (request: Received) => void {
  const answer = friendly();
  let count = 0;
  return (request) => {
    count += 1;
    if (count === 1) return void request.peer.socket.destroy();
    if (count > 3) return answer(request);
    skippedMs += HOUR_MS;
    onRefusal();
    request.peer.reply("I", request.requestId);
  };
}

test("every form of acquire takes waitMax without a wait, and redlock keeps its place too", async () => {
  const answer = friendly();
  let count = 0;
  const server = await serve({
    onRequest: (request) =>
      "AS".includes(request.op) && ++count % 2 === 1 ? request.peer.reply("T", request.requestId) : answer(request),
  });
  const broker = connect(server.address);
  await (await broker.acquire("k", WEEK)).release();
  await (await broker.acquireSet(["a", "b"], WEEK)).release();
  await broker.withLock("k", WEEK, () => undefined);
  for (const retryCount of [-1, 1_500]) await (await new Redlock([broker], { retryCount }).acquire(["k"], 60_000)).release();
  assert.equal(server.hints.length, 5);
});

test("a wrapper can rely on the type of wait, and passes waitMax on", async () => {
  const server = await serve({ onRequest: friendly() });
  const broker = connect(server.address);
  const acquire = (key: string, options: AcquireOptions): Promise<unknown> => broker.acquire(key, options);
  const wrapper = (options: Parameters<Broker["acquire"] | BrokerLike["acquire"]>[1]): Promise<unknown> => acquire("k", options);
  await wrapper({ ...WEEK, wait: 0 });
  assert.equal(server.requests[0]!.wait, 255);
});

test("errors name the remedy as JavaScript spells it", async () => {
  const broker = connect((await serve({ onRequest: silent })).address, { pendingCountMax: 1 });
  await assert.rejects(broker.acquire("k", { ...TIMES, wait: 256 }), /use waitMax/);
  await assert.rejects(broker.acquire("a b", TIMES), /keyForName/);
  for (const waitMax of [NaN, Infinity, "5", null] as number[]) {
    await assert.rejects(broker.acquire("k", { ...TIMES, waitMax }), { code: "InvalidInput", message: /^waitMax/ });
  }
  broker.acquire("k", WEEK).catch(() => undefined);
  await assert.rejects(broker.acquire("k", TIMES), /raise its limit with pendingCountMax/);
});

test("the withdrawal of a long wait outlasts its round", async () => {
  const server = await serve({ onRequest: outage() });
  assert.equal((await connect(server.address).acquire("k", WEEK)).token, 1n);
});

test("the withdrawal of a long wait that is cancelled after an hour goes on in the background, and delays no close", async () => {
  const cancel = new AbortController();
  const begin = outage(() => cancel.abort());
  const server = await serve({
    onRequest: (request) => (server.requests.length <= 2 ? begin(request) : request.peer.reply("I", request.requestId)),
  });
  const broker = connect(server.address);
  await assert.rejects(broker.acquire("k", { ...WEEK, signal: cancel.signal }), { code: "Cancelled" });
  skippedMs += 6_000;
  await until(() => server.requests.length > 2, "a retry");
  assert.ok(withdraws(server.requests[2]!, server.requests[0]!));
  await broker.close();
  // In the foreground, it would be sent ten times a second until the broker gives up.
  assert.ok(server.requests.length < 10);
});

test("after a short outage too, the time in the background counts from the end of a long wait", async () => {
  const server = await serve({
    onRequest: ({ op, peer, requestId }) => (op === "A" ? void peer.socket.destroy() : peer.reply("I", requestId)),
  });
  const ended = assert.rejects(connect(server.address).acquire("k", { waitMax: 200, lease: 30 }), { code: "Indeterminate" });
  await until(() => server.requests.length > 1, "a withdrawal");
  skippedMs += 206_000;
  await ended;
  skippedMs += 500_000;
  // One attempt may still be on its way.
  const count = server.requests.length + 1;
  await until(() => server.requests.length > count, "a retry");
});

test("redlock gives a wrapper of the broker a wait beside waitMax", async () => {
  const broker = connect((await serve({ onRequest: friendly() })).address);
  const acquireSet = (keys: string[], { wait, lease }: AcquireOptions): Promise<unknown> =>
    broker.acquireSet(keys, { wait, lease });
  const redlock = new Redlock([{ acquireSet } as unknown as Broker], { retryCount: -1 });
  await assert.doesNotReject(redlock.acquire(["k"], 60_000).then((lock) => lock.release()));
});
