// Tests of the time for which a holder may rely on its lock.

import assert from "node:assert/strict";
import { once } from "node:events";
import { test, type TestContext } from "node:test";
import { LeaseEndedError, type Ticket } from "../src/index.js";
import { wallClock } from "../src/clock.js";
import { connect, friendly, serve, TIMES } from "./support/broker.js";
import { until } from "./support/server.js";

const SHORT = { wait: 5, lease: 1 };

/**
 * Lets an acquire wait until the client has sent a probe, and grants it after the answer. Returns the times at which the
 * server received both.
 */
async function grantAfterProbe(answer: "N" | "R"): Promise<{ ticket: Ticket; acquireAt: number; probeAt: number }> {
  const times: number[] = [];
  const fingerprint = Buffer.alloc(32, 7);
  const server = await serve({
    mode: "cluster",
    fingerprint,
    onRequest: ({ op, peer, requestId, token }) => {
      times.push(performance.now());
      if (op !== "R" || token !== requestId) return;
      peer.reply(answer, requestId);
      peer.grant(server.requests[0]!, 5n);
    },
  });
  // Only one node runs, so both requests use the same connection.
  const broker = connect([server.address, "127.0.0.1:1", "127.0.0.1:1"], { fingerprint });
  const ticket = await broker.acquire("k", TIMES);
  return { ticket, acquireAt: times[0]!, probeAt: times[1]! };
}

test("a lease counts from the last proof that the lock was not granted yet", async () => {
  const { ticket, acquireAt, probeAt } = await grantAfterProbe("R");
  const from = ticket.validBefore - TIMES.lease * 1000;
  assert.ok(from > acquireAt && from <= probeAt, `${acquireAt} < ${from} <= ${probeAt}`);
});

test("a lease counts from the acquire if the server refuses probes", async () => {
  const { ticket, acquireAt } = await grantAfterProbe("N");
  assert.ok(ticket.validBefore - TIMES.lease * 1000 <= acquireAt);
});

test("the signal of a ticket aborts at the end of the lease, unless the lock was released", async () => {
  const server = await serve({ onRequest: friendly() });
  const broker = connect(server.address);
  const released = await broker.acquire("a", SHORT);
  const early = released.signal;
  await released.release();
  const held = await broker.acquire("b", SHORT);
  assert.equal(held.signal.aborted, false);
  await once(held.signal, "abort");
  assert.equal(held.remainingMs, 0);
  assert.ok(held.signal.reason instanceof LeaseEndedError);
  assert.deepEqual([early.aborted, released.signal.aborted], [false, false]);
});

test("the signal does not abort after the work has returned, even if the release fails", async (context) => {
  const setAhead = injectWallClock(context);
  const broker = connect((await serve({ onRequest: friendly() })).address);
  const ticket = await broker.withLock("k", TIMES, async (ticket) => {
    ticket.signal.throwIfAborted();
    await broker.close();
    return ticket;
  });

  setAhead(31_000);

  assert.equal(ticket.remainingMs, 0);
  assert.equal(ticket.signal.aborted, false);
});

test("the signal of a ticket has aborted even if the event loop was busy until then", async () => {
  const server = await serve({ onRequest: friendly() });
  const ticket = await connect(server.address).acquire("k", SHORT);
  assert.equal(ticket.signal.aborted, false);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ticket.remainingMs + 1);
  assert.equal(ticket.signal.aborted, true);
});

test("withLock fails if the work released the lock after the end of the lease, but not if it did so before", async () => {
  const server = await serve({ onRequest: friendly() });
  const broker = connect(server.address);
  const end = (ticket: Ticket) => until(() => ticket.remainingMs === 0, "the end of the lease");
  const early = broker.withLock("a", SHORT, async (ticket) => {
    await ticket.release();
    await end(ticket);
  });
  const late = broker.withLock("b", SHORT, async (ticket) => {
    await end(ticket);
    await ticket.release();
  });
  await Promise.all([early, assert.rejects(late, { code: "LeaseEnded" })]);
});

/** Returns a function that sets by how much the wall clock is ahead, as after a suspension of the machine. */
function injectWallClock(context: TestContext): (aheadMs: number) => void {
  let ahead = 0;
  context.mock.method(wallClock, "now", () => Date.now() + ahead);
  return (aheadMs) => (ahead = aheadMs);
}

test("a suspension moves the end of the lease earlier, and nothing moves it later", async (context) => {
  const setAhead = injectWallClock(context);
  const server = await serve({ onRequest: friendly() });
  const ticket = await connect(server.address).acquire("k", TIMES);
  const { validBefore } = ticket;
  for (const harmless of [40, -60_000]) {
    setAhead(harmless);
    assert.equal(ticket.validBefore, validBefore);
  }
  setAhead(10_000);
  assert.ok(ticket.remainingMs < 20_500);
  // Read last: the wall clock has whole milliseconds, so each reading may find a fraction more.
  const moved = ticket.validBefore;
  assert.ok(Math.abs(validBefore - 10_000 - moved) < 500);
  setAhead(0);
  assert.equal(ticket.validBefore, moved);
  assert.ok(Object.keys(ticket).includes("validBefore"));
});

test("the signal aborts after a suspension, even if an earlier comparison of the clocks found time left", async (context) => {
  const setAhead = injectWallClock(context);
  const broker = connect((await serve({ onRequest: friendly() })).address);
  const { signal: longer } = await broker.acquire("a", { wait: 5, lease: 200 });
  const { signal: shorter } = await broker.acquire("b", { wait: 5, lease: 100 });

  setAhead(101_000);
  await until(() => shorter.aborted, "the end of the shorter lease");
  assert.equal(longer.aborted, false);

  setAhead(201_000);
  await until(() => longer.aborted, "the end of the longer lease");
});

test("a suspension before the grant is InsufficientLease, and one during the work LeaseEnded", async (context) => {
  const setAhead = injectWallClock(context);
  const answer = friendly();
  const server = await serve({
    onRequest: (request) => {
      if (server.requests.length === 1) setAhead(31_000);
      answer(request);
    },
  });
  const broker = connect(server.address);
  await assert.rejects(broker.acquire("k", TIMES), { code: "InsufficientLease" });
  await assert.rejects(
    broker.withLock("k", TIMES, () => setAhead(62_000)),
    { code: "LeaseEnded" },
  );
});
