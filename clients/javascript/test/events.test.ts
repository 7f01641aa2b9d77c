// Tests of the listener.

import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { test } from "node:test";
import type { BrokerListener } from "../src/index.js";
import { connect, friendly, serve, TIMES } from "./support/broker.js";
import { until } from "./support/server.js";

/** A listener that writes down all events. */
function recorder(): { listener: Required<BrokerListener>; events: [string, Record<string, unknown>][] } {
  const events: [string, Record<string, unknown>][] = [];
  const record = (name: string) => (event: object) => void events.push([name, { ...event }]);
  const listener = {
    connected: record("connected"),
    disconnected: record("disconnected"),
    acquired: record("acquired"),
    acquireFailed: record("acquireFailed"),
    released: record("released"),
  };
  return { listener, events };
}

test("a listener gets the events of calls and releases", async () => {
  const { listener, events } = recorder();
  const server = await serve({ onRequest: friendly() });
  const broker = connect(server.address, { listener });
  await (await broker.acquire("k", TIMES)).release();
  await assert.rejects(broker.acquire("k", { ...TIMES, signal: AbortSignal.abort() }), { code: "Cancelled" });
  await assert.rejects(broker.acquire("k", { ...TIMES, lease: 0 }), { code: "InvalidInput" });
  const calls = events.filter(([name]) => name !== "connected");
  assert.deepEqual(
    calls.map(([name, { keys, outcome, error }]) => [name, keys, outcome ?? (error as { code: string } | undefined)?.code]),
    [
      ["acquired", ["k"], undefined],
      ["released", ["k"], "released"],
      ["acquireFailed", ["k"], "Cancelled"],
    ],
  );
  for (const [, { waitMs, heldMs }] of calls) assert.ok(((waitMs ?? heldMs) as number) >= 0);
});

test("a listener gets the events of connections", async () => {
  const { listener, events } = recorder();
  const server = await serve({});
  const { address } = server;
  const broker = connect(address, { listener });
  await until(() => events.length === 2, "two connections");
  server.peers[0]!.socket.destroy();
  await until(() => events.length === 4, "the connection is lost and made again");
  await broker.close();
  const reason = "the connection was closed; check the address, the server and the TLS settings";
  assert.deepEqual(events, [
    ["connected", { address }],
    ["connected", { address }],
    ["disconnected", { address, reason }],
    ["connected", { address }],
    ["disconnected", { address, reason: "the broker was closed" }],
    ["disconnected", { address, reason: "the broker was closed" }],
  ]);
});

test("a listener that fails disturbs no call", async (context) => {
  const warn = context.mock.method(process, "emitWarning", () => undefined);
  const server = await serve({ onRequest: friendly() });
  const failure = new Error("no metrics");
  const listener: BrokerListener = {
    acquired() {
      throw failure;
    },
    released: () => Promise.reject(failure),
  };
  const ticket = await connect(server.address, { listener }).acquire("k", TIMES);
  assert.equal(await ticket.release(), "released");
  assert.deepEqual(
    warn.mock.calls.map((call) => call.arguments[0]),
    [failure, failure],
  );
});

test("an event runs in the context of its call, and otherwise in that of none", async () => {
  const storage = new AsyncLocalStorage<string>();
  const seen = new Set<string>();
  const listener = Object.fromEntries(
    Object.keys(recorder().listener).map((name) => [name, () => seen.add(`${name} in ${storage.getStore() ?? "none"}`)]),
  );
  const answer = friendly();
  const server = await serve({
    onRequest: (request) => (request.op === "G" ? request.peer.reply("N", request.requestId) : answer(request)),
  });
  const broker = storage.run("constructor", () => connect(server.address, { listener }));
  const ticket = await storage.run("acquire", () => broker.acquire("k", TIMES));
  await storage.run("release", () => ticket.release());
  // The broker releases this grant by itself.
  await assert.rejects(storage.run("hold", () => broker.acquire("k", { ...TIMES, holdMax: 60 })));
  await broker.close();
  assert.deepEqual([...seen].sort(), [
    "acquireFailed in hold",
    "acquired in acquire",
    "connected in none",
    "disconnected in none",
    "released in none",
    "released in release",
  ]);
});
