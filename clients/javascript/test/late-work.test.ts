// Tests of a lease that runs out while other code has the event loop.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { TaskContext } from "node-cron";
import { TicketingCoordinator } from "../src/adapters/node-cron.js";
import Redlock, { ExecutionError } from "../src/adapters/redlock.js";
import { runOnce } from "../src/adapters/run-once.js";
import { wallClock } from "../src/clock.js";
import { InsufficientLeaseError, LeaseEndedError, type Broker } from "../src/index.js";
import { connect, friendly, serve, TIMES } from "./support/broker.js";
import { until } from "./support/server.js";

const MINUTE_MS = 60_000;
/** More than lie between the listener and the work. */
const MICROTASK_COUNT_MAX = 12;
const QUIET = { error: (): void => undefined };

/** Returns a function that uses up leases as blocking work does, but takes no time. */
function skipper(context: { after(restore: () => void): void }): (ms: number) => void {
  const real = wallClock.now.bind(wallClock);
  let skippedMs = 0;
  wallClock.now = () => real() + skippedMs;
  context.after(() => (wallClock.now = real));
  return (ms) => (skippedMs += ms);
}

function afterMicrotasks(count: number, action: () => void): void {
  if (count === 0) action();
  else queueMicrotask(() => afterMicrotasks(count - 1, action));
}

test("a listener that uses up the lease or the budget fails the acquire, and the lock is released", async (context) => {
  const skip = skipper(context);
  const server = await serve({ onRequest: friendly() });
  let releaseCount = 0;
  const broker = connect(server.address, { listener: { acquired: () => skip(MINUTE_MS), released: () => (releaseCount += 1) } });
  await assert.rejects(broker.acquire("a", TIMES), InsufficientLeaseError);
  await assert.rejects(broker.acquireSet(["a", "b"], { wait: 5, lease: 120, budget: 90 }), InsufficientLeaseError);
  await until(() => releaseCount === 2, "both releases");
  assert.equal(await broker.withLock("a", { wait: 5, lease: 120 }, () => "done"), "done");
});

test("if the work ends after the lease, its signal aborts before withLock returns", async (context) => {
  const skip = skipper(context);
  const broker = connect((await serve({ onRequest: friendly() })).address);
  let saved: AbortSignal | undefined;
  const job = broker.withLock("a", TIMES, ({ signal }) => {
    saved = signal;
    skip(MINUTE_MS);
  });
  await assert.rejects(job, LeaseEndedError);
  assert.ok(saved?.reason instanceof LeaseEndedError);
});

test("a late abandon aborts the signal at once, and a listener that releases shares that release", async (context) => {
  const skip = skipper(context);
  const ticket = await connect((await serve({ onRequest: friendly() })).address).acquire("a", TIMES);
  let listenersRelease: Promise<string> | undefined;
  ticket.signal.addEventListener("abort", () => void (listenersRelease = ticket.release()));
  skip(MINUTE_MS);
  ticket.abandon();
  assert.equal(listenersRelease, ticket.release());
  await listenersRelease;
});

const FORMS: [name: string, lastKey: string, run: (broker: Broker, work: () => Promise<void>) => Promise<void>][] = [
  ["withLock", "a", (broker, work) => broker.withLock("a", TIMES, work)],
  ["runOnce", "a#min", (broker, work) => runOnce(broker, "a", { holdMin: 200, logger: QUIET }, work)()],
  ["using", "a", (broker, work) => new Redlock([broker], { retryCount: 0, logger: QUIET }).using(["a"], 30_000, work)],
];

for (const [name, lastKey, run] of FORMS) {
  test(`${name} begins no work after the lease, whichever microtask uses it up`, async (context) => {
    const skip = skipper(context);
    const server = await serve({ onRequest: friendly() });
    const outcomes = new Set<string>();
    for (let count = 0; count <= MICROTASK_COUNT_MAX; count += 1) {
      let hasEnded = false;
      let outcome: string | undefined;
      const endLease = (): void => {
        skip(MINUTE_MS);
        hasEnded = true;
      };
      const broker = connect(server.address, {
        listener: { acquired: ({ keys }) => (keys[0] === lastKey ? afterMicrotasks(count, endLease) : undefined) },
      });
      await run(broker, () => {
        outcome = hasEnded ? "began late" : "began in time";
        return Promise.resolve();
      }).catch((error: unknown) => (outcome ??= ((error instanceof ExecutionError ? error.cause : error) as Error).name));
      outcomes.add(outcome!);
    }
    assert.deepEqual([...outcomes], ["InsufficientLeaseError", "began in time"]);
  });
}

test("node-cron begins no run if its lock ends while the marker is acquired", async (context) => {
  const skip = skipper(context);
  const broker = connect((await serve({ onRequest: friendly() })).address, {
    listener: { acquired: ({ keys }) => (keys[0] === "a#min" ? skip(MINUTE_MS) : undefined) },
  });
  const coordinator = new TicketingCoordinator(broker, { holdMax: 600, logger: QUIET });

  await assert.rejects(coordinator.shouldRun("a", 200_000), InsufficientLeaseError);
});

test("node-cron's task begins no work if its lock has ended since it was acquired", async (context) => {
  const skip = skipper(context);
  const broker = connect((await serve({ onRequest: friendly() })).address);
  const coordinator = new TicketingCoordinator(broker, { holdMax: 600, logger: QUIET });
  const date = new Date();
  const name = `a:${date.toISOString()}`;
  assert.ok(await coordinator.shouldRun(name, 200_000));

  skip(MINUTE_MS);

  const task = coordinator.task(() => assert.fail("the work has begun"));
  await assert.rejects(task({ task: { name: "a" }, date } as TaskContext), LeaseEndedError);
  await coordinator.onComplete(name);
});

test("an extension far beyond the lease warns once for a broker, and each loss is reported", async (context) => {
  const skip = skipper(context);
  const broker = connect((await serve({ onRequest: friendly() })).address);
  const lines: string[] = [];
  for (const warningCount of [1, 0]) {
    const redlock = new Redlock([broker], { retryCount: 150, logger: { error: (line) => lines.push(line) } });
    const doubled = await (await redlock.acquire(["a"], 28_000)).extend(MINUTE_MS);
    assert.equal(lines.length, 0);
    const lock = await (await doubled.extend(MINUTE_MS + 1)).extend(10 * MINUTE_MS);
    assert.equal(lines.length, warningCount);
    for (const line of lines.splice(0)) assert.match(line, /extend\(60001\).*lease of 30 s.*acquire it with.*key "a"/);
    skip(MINUTE_MS);
    await assert.rejects(lock.release(), ExecutionError);
    assert.match(lines.splice(0).join("\n"), /^ticketing: the hold is lost.*$/);
  }
});
