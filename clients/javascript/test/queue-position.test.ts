// Tests of the order of calls, and of their places in the queue.

import assert from "node:assert/strict";
import { test } from "node:test";
import { EnqueueClock } from "../src/queue-position.js";
import { encodeHint } from "../src/protocol.js";
import { connect, friendly, serve, TIMES } from "./support/broker.js";
import type { Received } from "./support/server.js";

const KEYS = Array.from({ length: 100 }, (_, index) => `k${index}`);
const keyOf = ({ frame }: Received): string => frame.toString("utf8", 13);
const notActive = ({ peer, requestId }: Received): void => peer.reply("E", requestId, Buffer.from([3]));

test("a hint has the bytes of the protocol", () => {
  assert.equal(
    encodeHint(1n, 1_000_000, 4_500_000).toString("hex"),
    "520019" + "0000000000000001" + "00000000000f4240" + "20" + "000000000044aa20",
  );
});

test("first sendings have distinct times, none of them 0 or after a hint's", () => {
  const clock = new EnqueueClock();
  assert.deepEqual([clock.take(0), clock.take(0), clock.read(0), clock.take(1), clock.read(2)], [1, 2, 2, 1000, 2000]);
});

test("calls that wait for a connection, and are then sent again, keep their order and say when they were first sent", async () => {
  const grant = friendly();
  const server = await serve({
    onRequest: (request) => (server.requests.length <= 2 * KEYS.length ? notActive : grant)(request),
  });
  const broker = connect(server.address);
  await Promise.all(KEYS.map((key) => broker.acquire(key, TIMES)));
  assert.deepEqual(server.requests.slice(0, KEYS.length).map(keyOf), KEYS);
  const firsts = new Map<string, bigint>();
  for (const request of server.requests.slice(KEYS.length)) {
    const hint = server.hints.find(({ peer, requestId }) => peer === request.peer && requestId + 1n === request.requestId)!;
    assert.equal(hint.token, firsts.get(keyOf(request)) ?? hint.token);
    assert.ok(hint.token <= hint.frame.readBigUInt64BE(20));
    firsts.set(keyOf(request), hint.token);
  }
  assert.equal(server.hints.length, server.requests.length - KEYS.length);
  assert.ok(KEYS.every((key, index) => firsts.get(key)! > (firsts.get(`k${index - 1}`) ?? 0n)));
});

test("an immediate try has no hint", async () => {
  const grant = friendly();
  const server = await serve({ onRequest: (request) => (server.requests.length === 1 ? notActive : grant)(request) });
  await connect(server.address).acquire("k", { wait: 0, lease: 30 });
  assert.deepEqual([server.requests.length, server.hints.length], [2, 0]);
});

for (const answer of ["R", "N", "I"]) {
  test(`a hint that is answered with ${answer} changes nothing`, async () => {
    const grant = friendly();
    const server = await serve({
      onRequest: (request) => (server.requests.length === 1 ? notActive : grant)(request),
      onHint: ({ peer, requestId }) => peer.reply(answer, requestId),
    });
    await connect(server.address).acquire("k", TIMES);
    assert.deepEqual([server.requests.length, server.hints.length], [2, 1]);
  });
}
