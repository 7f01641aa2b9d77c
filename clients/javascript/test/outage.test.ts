// Tests of an outage that outlasts a call. They share one test, so that they wait side by side.

import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, friendly, serve, TIMES } from "./support/broker.js";
import { until, withdraws, type Received } from "./support/server.js";

const notActive = ({ peer, requestId }: Received): void => peer.reply("E", requestId, Buffer.from([3]));

async function releaseGoesOn(): Promise<void> {
  const answer = friendly();
  let serving = true;
  let events = 0;
  const server = await serve({ onRequest: (request) => (serving ? answer : notActive)(request) });
  const broker = connect(server.address, { listener: { released: () => (events += 1) } });
  const ticket = await broker.acquire("k", { wait: 5, lease: 1 });
  serving = false;
  await assert.rejects(ticket.release(), { code: "ReleaseUnconfirmed" });
  const begin = performance.now();
  await until(() => performance.now() - begin > 300, "the end of the call's last attempt");
  serving = true;
  const count = server.requests.length;
  await until(() => server.requests.length > count, "another attempt");
  assert.ok(performance.now() - begin > 900);
  assert.equal(server.requests.at(-1)!.token, ticket.token);
  await broker.close();
  assert.equal(events, 1);
}

async function withdrawalGoesOnButDelaysNoClose(): Promise<void> {
  const server = await serve({
    onRequest: (request) => (request.op === "A" ? request.peer.socket.destroy() : notActive(request)),
  });
  const broker = connect(server.address);
  await assert.rejects(broker.acquire("k", { ...TIMES, wait: 0 }), { code: "Indeterminate" });
  const count = server.requests.length;
  await until(() => server.requests.length > count + 1, "two more attempts");
  assert.ok(server.requests.slice(1).every((request) => withdraws(request, server.requests[0]!)));
  const begin = performance.now();
  await broker.close();
  assert.ok(performance.now() - begin < 2_000);
}

async function silenceIsNamed(): Promise<void> {
  const answer = friendly();
  const server = await serve({ onRequest: (request) => (request.peer.index < 2 ? undefined : answer(request)) });
  await assert.rejects(connect(server.address).acquire("k", { wait: 2, lease: 30 }), {
    code: "NotConnected",
    message: new RegExp(`the connection to ${server.address} went silent`),
  });
}

async function silenceIsFoundAfterARefusedProbe(): Promise<void> {
  const answer = friendly();
  const server = await serve({
    onRequest: (request) => {
      if (request.peer !== server.requests[0]!.peer) answer(request);
      else if (request.op === "A" && request.wait === 0) request.peer.grant(request, 100n);
      else if (request.token === request.requestId) request.peer.reply("N", request.requestId);
    },
  });
  const broker = connect(server.address);
  const waiting = broker.acquire("k", { wait: 20, lease: 30 });
  await until(() => server.requests.length === 2, "the probe");
  const ticket = await broker.acquire("other", { wait: 0, lease: 30 });
  await ticket.release();
  await (await waiting).release();
  assert.ok(server.requests.some((request) => withdraws(request, server.requests[0]!)));
}

test("calls that meet an outage", async () => {
  await Promise.all([releaseGoesOn(), withdrawalGoesOnButDelaysNoClose(), silenceIsNamed(), silenceIsFoundAfterARefusedProbe()]);
});
