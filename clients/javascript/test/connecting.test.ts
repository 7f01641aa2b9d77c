// Tests of attempts to connect.

import assert from "node:assert/strict";
import dns from "node:dns";
import { syncBuiltinESMExports } from "node:module";
import net from "node:net";
import { test } from "node:test";
import { connectToAny } from "../src/dial.js";
import { Once } from "../src/once.js";
import { connect, FINGERPRINT, serve } from "./support/broker.js";
import type { Received } from "./support/server.js";

test("all addresses of a host are tried", async (context) => {
  // Node.js does so by default, but a program can turn that off.
  net.setDefaultAutoSelectFamily(false);
  const { port } = await serve({});
  const found = [
    { address: "::1", family: 6 },
    { address: "127.0.0.1", family: 4 },
  ];
  const lookup = (_host: string, { all }: { all?: boolean }, done: (error: null, ...found: unknown[]) => void): void =>
    all === true ? done(null, found) : done(null, "::1", 6);
  context.mock.method(dns, "lookup", lookup as typeof dns.lookup);
  await connect(`localhost:${port}`).ready(5);
});

test("an address that does not answer delays the next one only briefly, and is then given up", async (context) => {
  const { port } = await serve({});
  // A socket whose lookup never ends stands for an address that drops packets.
  const stalled = net.connect({ host: "stalled.test", port, lookup: () => undefined });
  const connect = context.mock.method(net, "connect", net.connect);
  connect.mock.mockImplementationOnce(() => stalled);
  syncBuiltinESMExports();
  context.after(() => {
    connect.mock.restore();
    syncBuiltinESMExports();
  });
  const begin = performance.now();
  const socket = await connectToAny(["127.0.0.2", "127.0.0.1"], port, new Once());
  const took = performance.now() - begin;
  socket.destroy();
  assert.ok(took >= 250 && took < 4_000, `${took} ms`);
  assert.ok(stalled.destroyed);
});

test("a lookup is shared, is named as the cause, and does not delay close", async (context) => {
  const lookup = context.mock.method(dns, "lookup", (() => undefined) as unknown as typeof dns.lookup);
  const broker = connect("slow.test:5225", { token: "0123456789abcdef" });
  await assert.rejects(broker.ready(0.05), { code: "NotConnected", message: /slow\.test is still being looked up/ });
  await broker.close();
  assert.equal(lookup.mock.callCount(), 1);
});

const movedTo = (slot: number) => (request: Received) => request.peer.reply("M", request.requestId, Buffer.from([slot]));

test("a leader that cannot be reached is named with its address and the reason", async () => {
  const start = (slot: number, hello?: Buffer) =>
    serve({ mode: "cluster", slot, fingerprint: FINGERPRINT, onRequest: movedTo(1), ...(hello && { hello }) });
  const addresses = (await Promise.all([start(0), start(1, Buffer.alloc(28)), start(2)])).map(({ address }) => address);
  await assert.rejects(connect(addresses, { fingerprint: FINGERPRINT }).acquire("k", { wait: 1, lease: 30 }), {
    code: "NotConnected",
    message: new RegExp(`^the leader \\(slot 1\\) at ${addresses[1]!} cannot be reached: .*wrong magic`),
  });
});
