// Tests of a server that stands still.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { announce, cluster, connect, friendly, serve, silent, TIMES } from "./support/broker.js";
import { until, withdraws, type ScriptedServer } from "./support/server.js";

const PATIENT = { wait: 10, lease: 30 };

/** Starts a server that answers nothing on the connection of its first request. */
async function serveSilently(): Promise<ScriptedServer> {
  const answer = friendly();
  const server = await serve({
    onRequest: (request) => {
      if (request.peer !== server.requests[0]!.peer) answer(request);
    },
  });
  return server;
}

/** Whether the first request was withdrawn over another connection. */
function isWithdrawnElsewhere({ requests }: ScriptedServer): boolean {
  const [first] = requests;
  return requests.some((request) => request.peer !== first!.peer && withdraws(request, first!));
}

test("a silent connection is closed, and its acquires are withdrawn over another one", async () => {
  const [server, other] = await Promise.all([serveSilently(), serveSilently()]);
  const waiting = connect(server.address).acquire("k", PATIENT);
  const cancel = new AbortController();
  const cancelled = connect(other.address).acquire("k", { ...PATIENT, signal: cancel.signal });
  await until(() => other.requests.length === 1, "the request arrives");
  cancel.abort();
  await assert.rejects(cancelled, { code: "Cancelled" });
  assert.equal((await waiting).token, 1n);
  assert.ok(isWithdrawnElsewhere(server));
  await until(() => isWithdrawnElsewhere(other), "the withdrawal of the cancelled acquire");
});

test("a connection that goes silent one byte after a probe is closed too", async () => {
  const answer = friendly();
  const server: ScriptedServer = await serve({
    onRequest: (request) => {
      if (request.peer !== server.requests[0]!.peer) answer(request);
      else if (request.op === "R") request.peer.socket.write("R");
    },
  });
  assert.equal((await connect(server.address).acquire("k", { wait: 30, lease: 30 })).token, 1n);
  assert.ok(isWithdrawnElsewhere(server));
});

test("idle connections are closed with a silent one, so that a release is confirmed in time", async () => {
  const answer = friendly();
  const server = await serve({
    onRequest: (request) => {
      if (request.op === "A" || request.peer.index >= 2) answer(request);
    },
  });
  const ticket = await connect(server.address).acquire("k", TIMES);
  assert.equal(await ticket.release(), "released");
});

test("a frozen leader is left when another node names itself, but a living one is not", async () => {
  const frozen = await cluster([0, 1, 2], (slot) => (slot === 0 ? {} : { onRequest: friendly() }));
  const living = await cluster([0, 1, 2], () => ({ onRequest: silent }));
  const begin = performance.now();
  const call = frozen.broker.acquire("k", PATIENT);
  living.broker.acquire("k", PATIENT).catch(() => undefined);
  for (const { nodes } of [living, frozen]) {
    await until(() => nodes[0]!.requests.length === 1, "the request");
    announce(nodes[1]!, 1);
  }
  await (await call).release();
  // Without the announcement, the probe's silence would close the connection after 3.5 s.
  assert.ok(performance.now() - begin < 3_000);
  await sleep(200);
  assert.equal(living.nodes[0]!.peers[0]!.socket.readableEnded, false);
  assert.equal(frozen.nodes[2]!.peers[0]!.socket.readableEnded, false);
});

test("an answer that waits to be read ends a suspicion, however long the event loop was busy", async () => {
  const { nodes, broker } = await cluster([0, 1, 2], () => ({
    onRequest: (request) => {
      silent(request);
      if (request.op === "R" && request.requestId === 3n) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 600);
    },
  }));
  const { requests, peers } = nodes[0]!;
  const call = broker.acquire("k", PATIENT);
  await until(() => requests.length === 1, "the request");
  announce(nodes[1]!, 1);
  await until(() => requests.length >= 2, "the probe");
  await sleep(50);
  peers[0]!.grant(requests[0]!, 9n);
  assert.equal((await call).token, 9n);
});
