// Tests of when requests are written.

import assert from "node:assert/strict";
import { Socket } from "node:net";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { connect, friendly, serve, TIMES } from "./support/broker.js";
import { until } from "./support/server.js";

/** A busy machine may stop the process between a call and its write, which then waits for the event loop. */
const TRY_COUNT_MAX = 50;

test("calls on an idle connection share a write that does not wait for the event loop", async (t) => {
  const broker = connect((await serve({ onRequest: friendly() })).address);
  await broker.ready(5);
  const write = t.mock.method(Socket.prototype, "write").mock;
  let writeCount = 0;
  for (let tries = 0; tries < TRY_COUNT_MAX && writeCount === 0; tries += 1) {
    write.resetCalls();
    const calls = ["a", "b", "c"].map((key) => broker.acquire(key, TIMES));
    await Promise.resolve();
    writeCount = write.callCount();
    if (writeCount > 0) assert.equal(write.calls[0]!.arguments[0].length, 3 * 14);
    await Promise.all(calls);
  }
  assert.equal(writeCount, 1);
});

test("calls on a connection that owes an answer wait for the event loop", async (t) => {
  const server = await serve({});
  const broker = connect(server.address);
  const calls = [broker.acquire("a", TIMES)];
  await until(() => server.requests.length === 1, "the first request");
  const write = t.mock.method(Socket.prototype, "write").mock;
  for (const key of ["b", "c"]) {
    calls.push(broker.acquire(key, TIMES));
    await Promise.resolve();
  }
  assert.equal(write.callCount(), 0);
  await until(() => server.requests.length >= 3, "the other requests");
  for (const request of server.requests) request.peer.reply(request.op === "A" ? "T" : "R", request.requestId);
  await Promise.all(calls.map((call) => assert.rejects(call, { code: "Timeout" })));
});

test("a call is not sent if it is cancelled, or its wait ends, before the program yields", async () => {
  const server = await serve({ onRequest: friendly() });
  const broker = connect(server.address);
  await broker.ready(5);
  const cancel = new AbortController();
  const cancelled = broker.acquire("a", { ...TIMES, signal: cancel.signal });
  cancel.abort();
  await assert.rejects(cancelled, { code: "Cancelled" });
  await nextTurn();
  const late = broker.acquire("b", { wait: 1, lease: 30 });
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_100);
  await assert.rejects(late, { code: "Timeout" });
  await broker.acquire("c", TIMES);
  assert.equal(server.requests.length, 1);
});
