// Tests of releases and of closing.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { connect, friendly, serve, TIMES } from "./support/broker.js";
import { until, type ScriptedServer } from "./support/server.js";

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

test("locks are released while the broker closes, also one after the other", async () => {
  const server = await serve({ onRequest: friendly() });
  const broker = connect(server.address);
  const tickets = [await broker.acquire("a", TIMES), await broker.acquire("b", TIMES), await broker.acquire("c", TIMES)];
  const closed = broker.close();
  for (const ticket of tickets) assert.equal(await ticket.release(), "released");
  await closed;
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
