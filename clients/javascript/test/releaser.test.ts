// Tests of releases and of closing.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { connect, friendly, serve, silent, TIMES } from "./support/broker.js";
import { until, withdraws, type ScriptedServer } from "./support/server.js";

test("a release is sent again after a lost connection and an indefinite answer", async () => {
  let releases = 0;
  const grant = friendly();
  const server = await serve({
    onRequest: (request) => {
      if (request.op === "A") return grant(request);
      releases += 1;
      if (releases === 1) request.peer.socket.destroy();
      else if (releases === 2) request.peer.reply("I", request.requestId);
      else request.peer.reply("N", request.requestId);
    },
  });
  const broker = connect(server.address);
  const ticket = await broker.acquire("k", TIMES);
  assert.equal(await ticket.release(), "not-held");
  assert.equal(releases, 3);
});

test("a release that failed is tried again by the next call", async () => {
  const grant = friendly();
  const server = await serve({
    onRequest: (request) => {
      const { op, peer, requestId } = request;
      const first = server.requests.filter((earlier) => earlier.op === "R").length === 1;
      if (op === "R" && first) peer.reply("E", requestId, Buffer.from([6]));
      else grant(request);
    },
  });
  const broker = connect(server.address);
  const ticket = await broker.acquire("k", TIMES);
  await assert.rejects(ticket.release(), { code: "Rejected", rejectionCode: 6 });
  assert.deepEqual(await Promise.all([ticket.release(), ticket.release()]), ["released", "released"]);
  assert.equal(await ticket.release(), "released");
  assert.deepEqual(
    server.requests.map(({ op }) => op),
    ["A", "R", "R"],
  );
});

test("any number of locks can be released at once", async () => {
  const server = await serve({ onRequest: friendly() });
  const broker = connect(server.address, { pendingCountMax: 3000 });
  const keys = Array.from({ length: 3000 }, (_, index) => `k${index}`);
  const tickets = await Promise.all(keys.map((key) => broker.acquire(key, TIMES)));
  const outcomes = await Promise.all(tickets.map((ticket) => ticket.release()));
  assert.deepEqual(new Set(outcomes), new Set(["released"]));
});

test("an abandoned ticket is released in the background", async () => {
  const server = await serve({ onRequest: friendly() });
  const broker = connect(server.address);
  (await broker.acquire("k", TIMES)).abandon();
  await until(() => server.requests.some(({ op }) => op === "R"), "the release");
});

/** Collects garbage until the server gets a release. */
async function collectUntilRelease({ requests }: ScriptedServer): Promise<void> {
  setFlagsFromString("--expose-gc");
  const collectGarbage = runInNewContext("gc") as () => void;
  await until(() => {
    collectGarbage();
    return requests.some(({ op }) => op === "R");
  }, "the release");
}

test("a garbage-collected ticket is released in the background, with a warning", async (context) => {
  const warn = context.mock.method(process, "emitWarning", () => undefined);
  const server = await serve({ onRequest: friendly() });
  const broker = connect(server.address);
  await broker.acquire("k\u001b\u009b\u202e", TIMES);
  await collectUntilRelease(server);
  assert.equal(warn.mock.callCount(), 1);
  assert.match(String(warn.mock.calls[0]!.arguments[0]), /"k\\u001b\\u009b\\u202e" was garbage-collected.*withLock/);
});

test("withLock keeps its lock while the work awaits a promise that nothing refers to", async (context) => {
  context.mock.method(process, "emitWarning", () => undefined);
  const server = await serve({ onRequest: friendly() });
  const broker = connect(server.address);
  let token: bigint | undefined;
  void broker.withLock("endless", TIMES, (ticket) => {
    token = ticket.token;
    return new Promise(() => undefined);
  });
  await until(() => token !== undefined, "the work");

  // Once this younger ticket has been collected, the block's ticket has had its turn too.
  await broker.acquire("dropped", TIMES);
  await collectUntilRelease(server);
  await broker.close();
  assert.ok(!server.requests.some((request) => request.op === "R" && request.token === token));
});

test("a ticket is not garbage-collected before its signal has aborted, and then without a warning", async (context) => {
  const warn = context.mock.method(process, "emitWarning");
  const server = await serve({ onRequest: friendly() });
  const broker = connect(server.address);
  const acquireSignal = async (): Promise<AbortSignal> => (await broker.acquire("k", { wait: 5, lease: 3 })).signal;
  const signal = await acquireSignal();
  await collectUntilRelease(server);
  assert.equal(signal.aborted, true);
  assert.equal(warn.mock.callCount(), 0);
});

test("withLock releases after success and after failure", async () => {
  const server = await serve({ onRequest: friendly() });
  const broker = connect(server.address);
  assert.equal(await broker.withLock("k", TIMES, ({ token }) => token), 1n);
  const failure = broker.withLock("k", TIMES, () => Promise.reject(new Error("work failed")));
  await assert.rejects(failure, /work failed/);
  assert.equal(server.requests.filter(({ op }) => op === "R").length, 2);
});

test("close ends pending calls and refuses new ones", async () => {
  const server = await serve({ onRequest: silent });
  const broker = connect(server.address);
  const acquire = broker.acquire("k", TIMES);
  await until(() => server.requests.length === 1, "the request");
  const outcome = assert.rejects(acquire, { code: "Indeterminate" });
  await broker.close();
  await outcome;
  assert.ok(withdraws(server.requests[1]!, server.requests[0]!));
  await broker.close();
  await assert.rejects(broker.acquire("k", TIMES), { code: "Closed" });
  await until(() => server.peers.every(({ socket }) => socket.destroyed || socket.readableEnded), "sockets close");
});

test("locks are released while the broker closes, also one after the other", async () => {
  const server = await serve({ onRequest: friendly() });
  const broker = connect(server.address);
  const tickets = [await broker.acquire("a", TIMES), await broker.acquire("b", TIMES), await broker.acquire("c", TIMES)];
  const closed = broker.close();
  for (const ticket of tickets) assert.equal(await ticket.release(), "released");
  await closed;
});

test("close connects again to release a lock", async () => {
  const grant = friendly();
  const server = await serve({
    onRequest: (request) => {
      if (request.op === "R" && server.peers.length === 2) for (const { socket } of server.peers) socket.destroy();
      else grant(request);
    },
  });
  const broker = connect(server.address);
  const ticket = await broker.acquire("k", TIMES);
  await until(() => server.peers.length === 2, "two connections");
  const closed = broker.close();
  assert.equal(await ticket.release(), "released");
  await closed;
});

test("a release fails after the broker has closed", async () => {
  const server = await serve({ onRequest: friendly() });
  const broker = connect(server.address);
  const ticket = await broker.acquire("k", TIMES);
  await broker.close();
  await assert.rejects(ticket.release(), { code: "Closed" });
});

test("a release that is answered BadKey names the key and the rights", async () => {
  const server = await serve({
    onRequest: (request) =>
      request.op === "A" ? request.peer.grant(request, 1n) : request.peer.reply("E", request.requestId, Buffer.from([1])),
  });
  const ticket = await connect(server.address).acquire("k", TIMES);
  await assert.rejects(ticket.release(), {
    code: "Rejected",
    rejectionCode: 1,
    message: /^the server refused the key "k": the rights/,
  });
});
