// Tests of the adapter with the interface of redlock, with a real server.

import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "../src/adapters/held.js";
import Redlock, { ExecutionError, ResourceLockedError, type Settings } from "../src/adapters/redlock.js";
import {
  BusyError,
  ClosedError,
  HoldRefusedError,
  InvalidInputError,
  NotConnectedError,
  TimeoutError,
  type AcquireOptions,
  type Broker,
} from "../src/index.js";
import { startServer } from "./support/real-server.js";

const MINUTE_MS = 60_000;
const NO_WAIT = { retryCount: 0 };
const PATIENT = { retryCount: 150 };

function recorder(): { lines: string[]; logger: Logger } {
  const lines: string[] = [];
  return { lines, logger: { error: (line) => lines.push(line) } };
}

function isLocked(error: unknown): boolean {
  return error instanceof ExecutionError && error.cause instanceof ResourceLockedError;
}

void describe("Redlock", { concurrency: true, timeout: 2 * MINUTE_MS }, () => {
  test("locks all resources or none on a default server, by the rule for names", async (t) => {
    const broker = (await startServer(t, false)).connect();
    const redlock = new Redlock([broker], { ...NO_WAIT, prefix: "shop:" });
    const causes: unknown[] = [];
    redlock.on("error", (cause) => causes.push(cause));
    const lock = await redlock.acquire(["a b", "c"], MINUTE_MS);
    assert.ok(lock.expiration > Date.now() && lock.expiration <= Date.now() + MINUTE_MS);
    await assert.rejects(broker.acquire("shop:a%20b", { wait: 0, lease: 1 }), TimeoutError);
    const refusal = (await redlock.acquire(["c", "d"], MINUTE_MS).catch((error: unknown) => error)) as ExecutionError;
    assert.ok(isLocked(refusal));
    assert.deepEqual([...(await refusal.attempts[0]!).votesAgainst.values()], causes);
    await lock.release();
    assert.equal(lock.expiration, 0);
    await assert.rejects(lock.release(), ExecutionError);
    assert.ok((await redlock.acquire(["c", "d"], MINUTE_MS)).token > lock.token);
  });

  test("ends a lock after its duration, and extends it only within its lease on a default server", async (t) => {
    const { lines, logger } = recorder();
    const redlock = new Redlock([(await startServer(t, false)).connect()], { logger });
    const first = await redlock.acquire(["a"], 4 * MINUTE_MS);
    for (const count of [1, 2]) {
      await assert.rejects(first.extend(5 * MINUTE_MS), { code: "HoldRefused", message: /TICKETING_LONG_HOLDS/ });
      assert.equal(lines.filter((line) => line.includes("TICKETING_LONG_HOLDS")).length, count);
    }
    assert.ok(first.expiration > Date.now() + 2 * MINUTE_MS && first.expiration <= Date.now() + 4 * MINUTE_MS);
    await assert.rejects(redlock.acquire(["a"], MINUTE_MS, NO_WAIT), isLocked);
    const second = await first.extend(200);
    await assert.rejects(first.extend(200), ExecutionError);
    await redlock.acquire(["a"], MINUTE_MS, PATIENT);
    await assert.rejects(second.extend(200), ExecutionError);
    await assert.rejects(second.release(), ExecutionError);
  });

  test("keeps a lock beyond one lease with holdMax, or for a duration that fits none", async (t) => {
    const redlock = new Redlock([(await startServer(t)).connect()], NO_WAIT);
    const extended = await (await redlock.acquire(["a"], 4_000, { holdMax: 600 })).extend(5 * MINUTE_MS);
    await assert.rejects(extended.extend(11 * MINUTE_MS), InvalidInputError);
    await sleep(7_000);
    await assert.rejects(redlock.acquire(["a"], 1_000), isLocked);
    await extended.release();
    await (await (await redlock.acquire(["b"], 60 * MINUTE_MS)).extend(90 * MINUTE_MS)).release();
  });

  for (const [kind, ms] of [
    ["a short routine", 0],
    ["a routine beyond its lease", 7_000],
  ] as const) {
    test(`lets one of three hosts run ${kind}`, async (t) => {
      const server = await startServer(t);
      const hosts = [1, 2, 3].map(() => new Redlock([server.connect()], { ...NO_WAIT, holdMax: 600 }));
      await hosts[0]!.using(["job"], 4_000, async (signal) => {
        await sleep(ms, undefined, { signal });
        for (const other of hosts.slice(1))
          await assert.rejects(
            other.using(["job"], 4_000, () => assert.fail("it ran twice")),
            isLocked,
          );
      });
      await hosts[1]!.using(["job"], MINUTE_MS, () => Promise.resolve());
    });
  }

  test("aborts the signal with an error, logs and fails after a forced release", async (t) => {
    const server = await startServer(t);
    const { lines, logger } = recorder();
    const work = new Redlock([server.connect()], { holdMax: 600, logger }).using(["job"], 10_000, async (signal, token) => {
      await Promise.all([once(signal, "abort"), server.takeAway({ keys: ["job"], token })]);
      assert.ok(signal.error instanceof ExecutionError);
      assert.match(lines.join(), new RegExp(`lost.*"job", token ${String(token)}$`));
    });
    await assert.rejects(work, ExecutionError);
  });

  test("on a default server, keeps a routine's lease to its end, and then names the setting", async (t) => {
    const { lines, logger } = recorder();
    const settings = { ...NO_WAIT, logger, automaticExtensionThreshold: MINUTE_MS };
    const redlock = new Redlock([(await startServer(t, false)).connect()], settings);
    await redlock.using(["job"], MINUTE_MS, async () => {
      await sleep(3_000);
      await assert.rejects(redlock.acquire(["job"], 1_000), isLocked);
    });
    assert.equal(lines.join(), "");
    const work = redlock.using(["job"], 3_000, async (signal) => {
      await once(signal, "abort");
      lines.push(signal.error!.message);
    });
    await assert.rejects(work, { name: "ExecutionError", message: /TICKETING_LONG_HOLDS/ });
    assert.match(lines.join("\n"), /^.*TICKETING_LONG_HOLDS.*"job", token \d+\n.*TICKETING_LONG_HOLDS=true.*$/);
  });

  test("learns of a forced release at the first renewal, and at a release that was sent once", async (t) => {
    const server = await startServer(t);
    const redlock = new Redlock([server.connect()], { logger: recorder().logger });
    const [extended, released] = [await redlock.acquire(["a"], MINUTE_MS), await redlock.acquire(["b"], MINUTE_MS)];
    for (const { resources, token } of [extended, released]) await server.takeAway({ keys: resources, token });
    await assert.rejects(extended.extend(2 * MINUTE_MS), ExecutionError);
    assert.equal(extended.expiration, 0);
    await assert.rejects(released.release(), ExecutionError);
  });

  test("fails with the remedy, and not as contention, if a call never gets its turn", async (t) => {
    const { lines, logger } = recorder();
    const redlock = new Redlock([(await startServer(t, false)).connect({ pendingCountMax: 1 })], { logger });
    await redlock.acquire(["a"], MINUTE_MS);
    const endless = [1, 2].map(() => redlock.acquire(["a"], MINUTE_MS, { retryCount: -1 }));
    const closed = Promise.all(endless.map((call) => assert.rejects(call, ClosedError)));
    await assert.rejects(redlock.acquire(["free"], MINUTE_MS, NO_WAIT), { code: "ClientCapacity", message: /pendingCountMax/ });
    assert.match(lines.join(), /"free".*pendingCountMax/);
    await redlock.quit();
    await closed;
  });

  test("logs a server without long holds, and does not report it as a taken lock", async (t) => {
    const { lines, logger } = recorder();
    const broker = (await startServer(t, false)).connect();
    await broker.ready(20);
    const redlock = new Redlock([broker], { holdMax: 600, logger });
    await assert.rejects(redlock.acquire(["a"], MINUTE_MS), HoldRefusedError);
    assert.match(lines.join(), /TICKETING_LONG_HOLDS/);
  });

  test("tries for the whole wait, and reports a full server as what it is", async () => {
    const waits: number[] = [];
    const away = new NotConnectedError("away");
    const errors = [new TimeoutError(), away, new BusyError(), new TimeoutError(), away, new BusyError(), new ClosedError()];
    const acquireSet = (_: unknown, { wait, waitMax }: AcquireOptions): Promise<never> =>
      Promise.reject(errors[waits.push(waitMax ?? wait) - 1]!);
    const { lines, logger } = recorder();
    const redlock = new Redlock([{ acquireSet } as unknown as Broker], { logger });
    await assert.rejects(redlock.acquire(["a"], 1_000), isLocked);
    await assert.rejects(redlock.acquire(["a"], 1_000, NO_WAIT), { name: "ExecutionError", message: /away/ });
    await assert.rejects(redlock.acquire(["a"], 1_000, NO_WAIT), BusyError);
    await assert.rejects(redlock.acquire(["a"], 1_000, { retryCount: -1 }), ClosedError);
    assert.deepEqual(waits, [2, 0, 0, 604_800, 604_800, 604_800, 604_800]);
    assert.match(lines.join(), /at capacity/);
  });

  test("refuses by name what it cannot do", async (t) => {
    const broker = (await startServer(t)).connect();
    assert.throws(() => new Redlock([broker, broker]), /one broker/);
    assert.throws(() => new Redlock(["redis" as unknown as Broker]), /one broker/);
    assert.throws(() => new Redlock([broker], {}, {} as never), /scripts/);
    assert.throws(() => new Redlock([broker], { holdmax: 5 } as Partial<Settings>), /holdmax/);
    assert.throws(() => new Redlock([broker], { retryCount: -2 }), /retryCount/);
    const redlock = new Redlock([broker]);
    for (const duration of [0, 1.5, NaN, 2 ** 40]) await assert.rejects(redlock.acquire(["a"], duration), InvalidInputError);
    for (const resources of [[], [""], "a"]) await assert.rejects(redlock.acquire(resources as string[], 1), InvalidInputError);
    await assert.rejects(redlock.acquire(["a"], MINUTE_MS, { holdMax: 59 }), /holdMax/);
  });
});
