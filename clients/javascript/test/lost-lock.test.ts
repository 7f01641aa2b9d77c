// Tests of a lock that was lost under a block.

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
const { LeaseEndedError } = await import("../src/index.js");
const { runOnce } = await import("../src/adapters/run-once.js");
const { Redlock } = await import("../src/adapters/redlock.js");
performance.now = realNow;

const NO_LEADER = Buffer.from([4]);
const LEASE_MS = TIMES.lease * 1000;
const logger = { error: (): void => undefined };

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
      if (request.op === "A" || request.op === "S") request.peer.grant(request, 7n);
      else (answers.shift() ?? notHeld)(request);
    },
  });
  return connect(address);
}

type Form = (broker: Broker, block: (ticket: Ticket) => unknown) => Promise<unknown>;

const FORMS: Record<string, Form> = {
  withLock: (broker, block) => broker.withLock("k", TIMES, block),
  runOnce: (broker, block) => runOnce(broker, "k", { holdMin: 200, logger }, block)(),
};

for (const [name, form] of Object.entries(FORMS)) {
  test(`${name} throws if the earlier attempt was refused, and so can't have freed the key`, async () => {
    const broker = await forgetful(({ peer, requestId }) => peer.reply("E", requestId, NO_LEADER));
    await assert.rejects(
      form(broker, () => undefined),
      {
        name: "LeaseEndedError",
        message: /^the lock on "k" \(fencing token 7\) ended before the work did.*an operator freed it/,
      },
    );
  });

  test(`${name} reports no loss if the block releases the lock itself`, async (t) => {
    const warnings = recordWarnings(t);

    assert.equal(await form(await forgetful(), (ticket) => ticket.release()), "not-held");
    assert.equal(await form(await forgetful(), (ticket) => ticket.abandon()), undefined);
    assert.deepEqual(await warnings(), []);
  });
}

const HARMLESS_FAULTS: Record<string, Answer> = {
  "a lost reply": () => undefined,
  "a restart": ({ peer }) => peer.socket.destroy(),
  "a change of leader": ({ peer, requestId }) => peer.reply("I", requestId),
  "the end of the lease": (release) => {
    skippedMs += LEASE_MS;
    notHeld(release);
  },
};
for (const [fault, answer] of Object.entries(HARMLESS_FAULTS)) {
  test(`${fault} during the release isn't taken for a loss`, async (t) => {
    const warnings = recordWarnings(t);

    for (const form of Object.values(FORMS)) assert.equal(await form(await forgetful(answer), () => 42), 42);
    const redlock = new Redlock([await forgetful(answer)], { logger });
    assert.equal(await redlock.using(["k"], LEASE_MS / 2, () => Promise.resolve(42)), 42);
    await (await (await forgetful(answer)).acquire("k", TIMES))[Symbol.asyncDispose]();
    assert.deepEqual(await warnings(), []);
  });
}

test("the adapters log a loss that the block's own error hides", async () => {
  const lines: string[] = [];
  const logger = { error: (line: string): void => void lines.push(line) };

  for (const overrunMs of [0, LEASE_MS]) {
    const fail = (): Promise<never> => {
      skippedMs += overrunMs;
      return Promise.reject(new RangeError());
    };
    await assert.rejects(runOnce(await forgetful(), "k", { holdMin: 200, logger }, fail)(), RangeError);
    assert.match(lines.splice(0).join("\n"), /^ticketing: .*key "k", token 7$/);
    await assert.rejects(new Redlock([await forgetful()], { logger }).using(["k"], LEASE_MS / 2, fail), RangeError);
    assert.match(lines.splice(0).join("\n"), /^ticketing: .*key "k", token 7$/);
  }
});

test("withLock's warning arrives before its caller continues, with the key escaped", async (t) => {
  const broker = await forgetful();
  const listener = t.mock.fn<(warning: NodeJS.ErrnoException) => void>();
  process.once("warning", listener);

  await assert.rejects(
    broker.withLock("a\u001b", TIMES, () => Promise.reject(new RangeError())),
    RangeError,
  );

  const warning = listener.mock.calls[0]?.arguments[0];
  assert.equal(warning?.code, "TICKETING_LOCK_LOST");
  assert.match(warning.message, /^the lock on "a\\u001b" \(fencing token 7\) ended before the work did.*an operator freed it/);
});

const ENDED = "ended before the work did, so another client may have held the key";
const OVERRUN_WARNING = `the lock on "k" (fencing token 7) ${ENDED}; ask for a longer lease`;

test("the signal's reason names the keys of a set, escaped", async () => {
  const ticket = await (await forgetful()).acquireSet(["b\u202e", "a"], TIMES);
  skippedMs += LEASE_MS;

  assert.throws(() => ticket.signal.throwIfAborted(), {
    message: `the lease of 30 s ${ENDED}s "a", "b\\u202e"; ask for a longer lease`,
  });
});

test("await using throws and warns after an overrun, unless the program has released the ticket", async (t) => {
  const warnings = recordWarnings(t);
  const broker = await forgetful();
  const overrun = async (before: (ticket: Ticket) => unknown, after: (ticket: Ticket) => unknown): Promise<void> => {
    await using ticket = await broker.acquire("k", TIMES);
    await before(ticket);
    skippedMs += LEASE_MS;
    await after(ticket);
  };
  const ignore = (): void => undefined;
  const watch = (ticket: Ticket): boolean => ticket.signal.aborted;
  const release = (ticket: Ticket): Promise<unknown> => ticket.release();

  await overrun(release, ignore);
  await overrun(ignore, release);
  await overrun(watch, (ticket) => watch(ticket) && ticket.abandon());
  assert.deepEqual(await warnings(), []);

  for (const [before, after] of [
    [ignore, ignore],
    [watch, ignore],
    [ignore, watch],
  ] as const) {
    await assert.rejects(overrun(before, after), LeaseEndedError);
    assert.deepEqual((await warnings()).splice(0), [OVERRUN_WARNING]);
  }

  await assert.rejects(
    overrun(ignore, ({ signal }) => signal.throwIfAborted()),
    (thrown: SuppressedError) => thrown.error instanceof LeaseEndedError && thrown.suppressed instanceof LeaseEndedError,
  );
  assert.deepEqual(await warnings(), [OVERRUN_WARNING]);

  // The program's own release counts even if it fails.
  await overrun(
    () => broker.close(),
    (ticket) => assert.rejects(release(ticket)),
  );
});
