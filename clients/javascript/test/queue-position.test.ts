// Tests of the order of calls, and of their places in the queue.

import assert from "node:assert/strict";
import { test } from "node:test";
import { LineClock } from "../src/queue-position.js";
import { encodeNote } from "../src/protocol.js";
import { connect, friendly, serve, TIMES } from "./support/broker.js";
import type { Received } from "./support/server.js";

const KEYS = Array.from({ length: 100 }, (_, index) => `k${index}`);
const keyOf = ({ frame }: Received): string => frame.toString("utf8", 13);
const notActive = ({ peer, requestId }: Received): void => peer.reply("E", requestId, Buffer.from([3]));

test("a note has the bytes of the protocol", () => {
  assert.equal(
    encodeNote(1n, 1_000_000, 4_500_000).toString("hex"),
    "520019" + "0000000000000001" + "00000000000f4240" + "20" + "000000000044aa20",
  );
});

test("first sendings have distinct times, none of them 0 or after a note's", () => {
  const clock = new LineClock();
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
    const note = server.notes.find(({ peer, requestId }) => peer === request.peer && requestId + 1n === request.requestId)!;
    assert.equal(note.token, firsts.get(keyOf(request)) ?? note.token);
    assert.ok(note.token <= note.frame.readBigUInt64BE(20));
    firsts.set(keyOf(request), note.token);
  }
  assert.equal(server.notes.length, server.requests.length - KEYS.length);
  assert.ok(KEYS.every((key, index) => firsts.get(key)! > (firsts.get(`k${index - 1}`) ?? 0n)));
});

test("an immediate try has no note", async () => {
  const grant = friendly();
  const server = await serve({ onRequest: (request) => (server.requests.length === 1 ? notActive : grant)(request) });
  await connect(server.address).acquire("k", { wait: 0, lease: 30 });
  assert.deepEqual([server.requests.length, server.notes.length], [2, 0]);
});

for (const answer of ["R", "N", "I"]) {
  test(`a note that is answered with ${answer} changes nothing`, async () => {
    const grant = friendly();
    const server = await serve({
      onRequest: (request) => (server.requests.length === 1 ? notActive : grant)(request),
      onNote: ({ peer, requestId }) => peer.reply(answer, requestId),
    });
    await connect(server.address).acquire("k", TIMES);
    assert.deepEqual([server.requests.length, server.notes.length], [2, 1]);
  });
}
