// Tests of the warning about a lock that was lost under a block.

import assert from "node:assert/strict";
import { performance } from "node:perf_hooks";
import { test, type TestContext } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Broker, Ticket } from "../src/index.js";
import type { Received } from "./support/server.js";

// The client keeps the clock that it finds when it is loaded.
let skippedMs = 0;
const realNow = performance.now.bind(performance);
performance.now = () => realNow() + skippedMs;
const { connect, serve, TIMES } = await import("./support/broker.js");
const { startServer } = await import("./support/real-server.js");
const { LeaseEndedError } = await import("../src/index.js");
const { Redlock } = await import("../src/adapters/redlock.js");
performance.now = realNow;

const NO_LEADER = Buffer.from([4]);
const LEASE_MS = TIMES.lease * 1000;

type Answer = (release: Received) => void;

const notHeld: Answer = ({ peer, requestId }) => peer.reply("N", requestId);

/** Returns a function that gives the messages of the warnings so far. */
function recordWarnings(t: TestContext): () => Promise<string[]> {
  const warnings: string[] = [];
  const record = ({ code, message }: NodeJS.ErrnoException): void => {
    if (code === "TICKETING_LOCK_LOST") warnings.push(message);
  };
  process.on("warning", record);
  t.after(() => process.off("warning", record));
  return () => nextTurn(warnings);
}

/** Connects to a server that gives these answers to the first releases, and `NotHeld` to the rest. */
async function forgetful(...answers: Answer[]): Promise<Broker> {
  const { address } = await serve({
    onRequest(request) {
      if (request.op === "A") request.peer.grant(request, 7n);
      else (answers.shift() ?? notHeld)(request);
    },
  });
  return connect(address);
}

test("withLock returns its result and warns if an operator has freed the key", async (t) => {
  const warnings = recordWarnings(t);
  const server = await startServer(t);
  const broker = server.connect();
  await broker.withLock("k", TIMES, () => undefined);
  assert.deepEqual(await warnings(), []);

  const token = await broker.withLock("k", TIMES, (ticket) => server.takeAway(ticket).then(() => ticket.token));
  assert.deepEqual(await warnings(), [
    `the lock on "k" (fencing token ${token}) was no longer held when it was released; ` +
      "another client may have acquired it while the work was running",
  ]);
});

test("a broker warns at most once a minute", async (t) => {
  const warnings = recordWarnings(t);
  const broker = await forgetful();
  for (const key of ["a\u001b", "b"]) await broker.withLock(key, TIMES, () => undefined);
  skippedMs += 60_000;
  await broker.withLock("c", TIMES, () => undefined);

  const keys = (await warnings()).map((warning) => /".*"/.exec(warning)![0]);
  assert.deepEqual(keys, ['"a\\u001b"', '"c"']);
});

test("disposing of a ticket warns, and so does work that throws its own error", async (t) => {
  const warnings = recordWarnings(t);
  await (await (await forgetful()).acquire("k", TIMES))[Symbol.asyncDispose]();
  assert.equal((await warnings()).length, 1);

  const failing = (await forgetful()).withLock("k", TIMES, () => Promise.reject(new RangeError()));
  await assert.rejects(failing, RangeError);
  assert.equal((await warnings()).length, 2);
});

test("a refused attempt cannot have released the lock, so the warning remains", async (t) => {
  const warnings = recordWarnings(t);
  const broker = await forgetful(({ peer, requestId }) => peer.reply("E", requestId, NO_LEADER));
  await broker.withLock("k", TIMES, () => undefined);
  assert.equal((await warnings()).length, 1);
});

const QUIET_RETRIES: Record<string, Answer> = {
  "a lost reply": () => undefined,
  "a restart": ({ peer }) => peer.socket.destroy(),
  "a change of leader": ({ peer, requestId }) => peer.reply("I", requestId),
};
for (const [fault, answer] of Object.entries(QUIET_RETRIES)) {
  test(`a release that is retried across ${fault} causes no warning`, async (t) => {
    const warnings = recordWarnings(t);
    let isAnswered = false;
    const broker = await forgetful(answer, (release) => {
      isAnswered = true;
      notHeld(release);
    });

    await broker.withLock("k", TIMES, () => undefined);
    assert.ok(isAnswered);
    assert.deepEqual(await warnings(), []);
  });
}

test("a lease that runs out during the release causes no warning", async (t) => {
  const warnings = recordWarnings(t);
  const broker = await forgetful((release) => {
    skippedMs += LEASE_MS;
    notHeld(release);
  });
  await broker.withLock("k", TIMES, () => undefined);
  assert.deepEqual(await warnings(), []);
});

test("there is no warning if the program is told that the lease has ended", async (t) => {
  const warnings = recordWarnings(t);
  const broker = await forgetful();
  const overrun = (): void => void (skippedMs += LEASE_MS);
  await assert.rejects(broker.withLock("k", TIMES, overrun), LeaseEndedError);
  await assert.rejects(
    broker.withLock("k", TIMES, () => Promise.reject(new LeaseEndedError())),
    LeaseEndedError,
  );

  const ticket = await broker.acquire("k", TIMES);
  overrun();
  assert.throws(() => ticket.signal.throwIfAborted(), LeaseEndedError);
  await ticket[Symbol.asyncDispose]();
  assert.deepEqual(await warnings(), []);
});

test("there is no warning if the program or an adapter releases the lock itself", async (t) => {
  const warnings = recordWarnings(t);
  const broker = await forgetful();
  assert.equal(await broker.withLock("k", TIMES, (ticket: Ticket) => ticket.release()), "not-held");
  await broker.withLock("k", TIMES, (ticket) => ticket.abandon());

  const redlock = new Redlock([broker], { logger: { error: () => undefined } });
  await assert.rejects(redlock.using(["k"], LEASE_MS, () => Promise.resolve()));
  assert.deepEqual(await warnings(), []);
});
