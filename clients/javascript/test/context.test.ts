// What a broker shares between calls must not run in the async context of one web request.

import assert from "node:assert/strict";
import { AsyncLocalStorage, createHook } from "node:async_hooks";
import { test, type TestContext } from "node:test";
import { connect, friendly, serve, silent, TIMES } from "./support/broker.js";
import { until } from "./support/server.js";

const storage = new AsyncLocalStorage<string>();

/** Returns a list that receives the context of each new resource of this type, as a tracer sees it. */
function trace(context: TestContext, tracedType: "TCPCONNECTWRAP" | "Timeout"): (string | undefined)[] {
  const stores: (string | undefined)[] = [];
  const hook = createHook({
    init(_id, type) {
      if (type === tracedType) stores.push(storage.getStore());
    },
  }).enable();
  context.after(() => hook.disable());
  return stores;
}

test("a broker that a request created reconnects outside that request", async (context) => {
  const server = await serve({});
  const stores = trace(context, "TCPCONNECTWRAP");
  await storage.run("request", () => connect(server.address)).ready(5);

  await until(() => server.peers.length === 2, "two connections");
  server.peers[0]!.socket.destroy();
  await until(() => server.peers.length === 3, "the reconnect");
  assert.deepEqual(stores, [undefined, undefined, undefined]);
});

test("a request that has ended owns none of the timers that serve later calls", async (context) => {
  const answer = friendly();
  const server = await serve({ onRequest: (request) => (request.frame.includes("held") ? silent(request) : answer(request)) });
  const broker = connect(server.address);
  await broker.ready(5);
  await storage.run("request", () => broker.withLock("k", TIMES, () => undefined));

  const stores = trace(context, "Timeout");
  const stop = new AbortController();
  const waiting = broker.acquire("held", { wait: 30, lease: 30, signal: stop.signal });
  // The waiting call sends a probe every second, and each probe keeps the liveness timer going.
  const requestCount = server.requests.length;
  await until(() => server.requests.length >= requestCount + 4, "the acquire and three probes");
  stop.abort();
  await assert.rejects(waiting, { code: "Cancelled" });

  assert.deepEqual(new Set(stores), new Set([undefined]));
});
