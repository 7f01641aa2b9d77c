// Tests with node-cron and a real server.

import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import cron, { type RunCoordinator, type ScheduledTask } from "node-cron";
import { TicketingCoordinator, type CoordinatorOptions } from "../src/adapters/node-cron.js";
import { HoldRefusedError, InvalidInputError, type Ticket } from "../src/index.js";
import { startServer, type Server } from "./support/real-server.js";

const JOB_MS = Number(process.env.TICKETING_TEST_JOB_SECONDS ?? 5) * 1000;
const PATIENCE_MS = 30_000;

/** Runs the job once on hosts whose clocks are behind by these times. Returns how each run has ended, and the log. */
async function runHosts(
  t: TestContext,
  server: Server,
  delaysMs: number[],
  work: (ticket: Ticket) => unknown,
): Promise<{ ends: string[]; log: string }> {
  const due = new Date(Date.now() + 2_500);
  due.setMilliseconds(0);
  const tasks: ScheduledTask[] = [];
  const lines: string[] = [];
  const record = (...parts: unknown[]): void => void lines.push(parts.map(String).join(" "));
  const logger = { error: record, warn: record, info: record, debug: record };
  const ends = delaysMs.map((delayMs) => {
    const coordinator = new TicketingCoordinator(server.connect(), { lease: 3, holdMax: 3600, logger });
    const runCoordinator: RunCoordinator = {
      shouldRun: (name, ttlMs) => sleep(delayMs).then(() => coordinator.shouldRun(name, ttlMs)),
      onComplete: (name) => coordinator.onComplete(name),
    };
    const task = cron.schedule(`${due.getSeconds()} ${due.getMinutes()} ${due.getHours()} * * *`, coordinator.task(work), {
      name: "daily report",
      distributed: true,
      runCoordinator,
      logger,
      missedExecutionTolerance: PATIENCE_MS,
    });
    tasks.push(task);
    t.after(() => task.destroy());
    return new Promise<string>((resolve) => {
      task.on("execution:finished", () => resolve("finished"));
      task.on("execution:failed", ({ execution }) => resolve(String(execution?.error?.name)));
      task.on("execution:skipped", ({ reason }) => resolve(String(reason)));
    });
  });
  if (Date.now() >= due.getTime()) {
    // On a busy machine, the time can pass before all tasks are scheduled, and those would run tomorrow.
    for (const task of tasks) void task.destroy();
    return runHosts(t, server, delaysMs, work);
  }
  return { ends: await Promise.all(ends), log: lines.join("\n") };
}

void describe("the coordinator", { concurrency: true, timeout: JOB_MS + 2 * PATIENCE_MS }, () => {
  for (const [kind, ms] of [
    ["an instant job", 0],
    ["a job longer than the lease", JOB_MS],
  ] as const) {
    test(`lets three hosts 2 s apart run ${kind} once`, async (t) => {
      const result = await runHosts(t, await startServer(t), [0, 2_000, 4_000], ({ signal }) => sleep(ms, undefined, { signal }));
      assert.deepEqual(result, { ends: ["finished", "not-elected", "not-elected"], log: "" });
    });
  }

  test("ends the job and logs it when the hold is lost", async (t) => {
    const server = await startServer(t);
    let token = 0n;
    const { ends, log } = await runHosts(t, server, [0], (ticket) => {
      token = ticket.token;
      return Promise.all([once(ticket.signal, "abort"), server.takeAway(ticket)]);
    });
    assert.deepEqual(ends, ["LeaseEndedError"]);
    assert.match(log, new RegExp(`the hold is lost.*"daily%20report:.*token ${String(token)}`));
  });

  test("fails a task that returns a generator", async (t) => {
    const { ends, log } = await runHosts(t, await startServer(t), [0], function* () {
      yield 1;
    });
    assert.deepEqual(ends, ["InvalidInputError"]);
    assert.match(log, /iterate over it inside the job/);
  });

  test("fails on a default server and names the setting", async (t) => {
    const server = await startServer(t, false);
    const { ends, log } = await runHosts(t, server, [0], () => undefined);
    assert.deepEqual(ends, ["coordinator-error"]);
    assert.match(log, /TICKETING_LONG_HOLDS/);
    await assert.rejects(new TicketingCoordinator(server.connect(), { holdMax: 60 }).shouldRun("a", 1_000), HoldRefusedError);
  });

  test("leaves only the marker after a run, for the minimum hold", async (t) => {
    const broker = (await startServer(t)).connect();
    const coordinator = new TicketingCoordinator(broker, { holdMax: 60, prefix: "app/" });
    for (const [name, ttlMs] of [
      ["short", 2_000],
      ["long", 3_600_000],
    ] as const) {
      assert.equal(await coordinator.shouldRun(name, ttlMs), true);
      await coordinator.onComplete(name);
      assert.equal(await coordinator.shouldRun(name, ttlMs), false);
      await broker.withLock(`app/${name}`, { wait: 0, lease: 5 }, () => undefined);
    }
    await broker.withLock("app/short#min", { wait: 5, lease: 5 }, () => undefined);
  });

  test("refuses invalid settings, and a task without a lock", async (t) => {
    const broker = (await startServer(t)).connect();
    for (const options of [undefined, {}, { holdMax: 29 }, { holdMax: 600, lease: 251 }, { holdMax: 60, holdMin: 5 }]) {
      assert.throws(() => new TicketingCoordinator(broker, options as CoordinatorOptions), InvalidInputError);
    }
    const coordinator = new TicketingCoordinator(broker, { holdMax: 60 });
    for (const ttlMs of [0, NaN, 2 ** 31]) await assert.rejects(coordinator.shouldRun("a", ttlMs), InvalidInputError);
    const context = { date: new Date(), dateLocalIso: "", triggeredAt: new Date() };
    await assert.rejects(coordinator.task(() => undefined)(context), /no lock/);
  });
});
