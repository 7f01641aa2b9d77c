// Tests of long holds that the conformance tests cannot make from outside the process.

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { wallClock } from "../src/clock.js";
import { InvalidInputError, LeaseEndedError, type Ticket } from "../src/index.js";
import { connect, friendly, serve, TIMES } from "./support/broker.js";
import { until, type Received } from "./support/server.js";

const LEASE_MS = 6_000;
/** The wall clock has whole milliseconds, so a suspension can't be measured exactly. */
const CLOCK_ERROR_MS = 50;

/**
 * Takes a long hold, and simulates a suspension of the machine between a later renewal and its confirmation. Resolves
 * once the client has read that confirmation. The renewal began before `suspendedAt`.
 */
async function suspendDuringRenewal(
  context: TestContext,
  lengthMs: (ticket: Ticket) => number,
): Promise<{ ticket: Ticket; suspendedAt: number; previousEnd: number }> {
  const answer = friendly();
  const renewal = Promise.withResolvers<Received>();
  let renewalCount = 0;
  const server = await serve({
    onRequest: (request) => (request.op === "G" && ++renewalCount === 2 ? renewal.resolve(request) : answer(request)),
  });
  const broker = connect(server.address);
  const ticket = await broker.acquire("a", { wait: 5, lease: LEASE_MS / 1000, holdMax: 60 });
  const request = await renewal.promise;

  const suspendedAt = performance.now();
  const previousEnd = ticket.validBefore;
  const aheadMs = lengthMs(ticket);
  context.mock.method(wallClock, "now", () => Date.now() + aheadMs);

  answer(request);
  // A connection's answers arrive in order, so this grant follows the confirmation.
  await (await broker.acquire("b", TIMES)).release();
  return { ticket, suspendedAt, previousEnd };
}

test("a renewal that is confirmed after the lease has ended does not revive the hold", async (context) => {
  // This ends the current lease, but not the one that the renewal would begin.
  const { ticket } = await suspendDuringRenewal(context, ({ remainingMs }) => remainingMs + CLOCK_ERROR_MS);

  assert.equal(ticket.remainingMs, 0);
  assert.ok(ticket.signal.aborted);
});

test("a suspension during a renewal shortens the renewed lease", async (context) => {
  const suspensionMs = 1_000;
  const { ticket, suspendedAt, previousEnd } = await suspendDuringRenewal(context, () => suspensionMs);

  assert.ok(ticket.validBefore > previousEnd, "the renewal was ignored");
  const renewedMs = ticket.validBefore - suspendedAt;
  assert.ok(renewedMs < LEASE_MS - suspensionMs + CLOCK_ERROR_MS, `${renewedMs} ms`);
});

test("a lock that becomes a long hold keeps its lease while the renewal is unanswered, and after a refusal", async () => {
  const answer = friendly();
  const renewal = Promise.withResolvers<Received>();
  const server = await serve({ onRequest: (request) => (request.op === "G" ? renewal.resolve(request) : answer(request)) });
  const ticket = await connect(server.address).acquire("a", TIMES);
  const { validBefore } = ticket;

  const renewed = ticket.keepRenewing(60, performance.now(), 0);
  const { peer, requestId } = await renewal.promise;
  assert.equal(ticket.validBefore, validBefore);

  peer.reply("E", requestId, Buffer.from([1]));
  await assert.rejects(renewed, { code: "HoldRefused" });
  assert.equal(ticket.validBefore, validBefore);
});

test("the renewals do not keep a forgotten ticket", async () => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  const server = await serve({ onRequest: friendly() });
  await connect(server.address)
    .acquire("a", { wait: 0, lease: 30, holdMax: 60 })
    .then(() => undefined);
  await sleep(1_100);
  await until(() => {
    collect();
    return server.requests.some(({ op }) => op === "R");
  }, "the release");
});

test("holdMax is a whole number", async () => {
  const broker = connect((await serve({})).address);
  for (const holdMax of [0, 30.5, NaN, Infinity, "60" as unknown as number]) {
    await assert.rejects(broker.acquire("a", { wait: 0, lease: 30, holdMax }), InvalidInputError);
  }
});

test("closing the broker during a hold tells the work when the last lease ends", async () => {
  const server = await serve({ onRequest: friendly() });
  const broker = connect(server.address);
  const work = broker.withLock("a", { wait: 5, lease: 3, holdMax: 600 }, async (ticket) => {
    const { signal, validBefore } = ticket;
    await broker.close();
    await until(() => signal.aborted, "the notice");
    assert.ok(ticket.validBefore <= validBefore);
  });
  await assert.rejects(work, LeaseEndedError);
});
