// runOnce in applications with @nestjs/schedule. It needs the built helpers of the client's tests.

import "reflect-metadata";
import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { Cron, ScheduleModule } from "@nestjs/schedule";
import { of } from "rxjs";
import { runOnce } from "../dist/esm/adapters/run-once.js";
import { startServer } from "../dist/test/test/support/real-server.js";

const PATIENCE_MS = 60_000;
const PLAIN = { holdMin: 200 };
const LONG = { holdMin: 1, lease: 6, holdMax: 600 };

/** What Nest and the adapter have logged as errors. Nest has one logger for the process. */
const errors = [];
const logger = { log() {}, warn() {}, error: (error) => errors.push(String(error)) };

/** Starts an application that calls the job every second. Returns how often it has called it. */
async function startHost(t, job) {
  const host = { callCount: 0 };
  class Tasks {
    async tick() {
      await job();
      host.callCount += 1;
    }
  }
  Cron("* * * * * *")(Tasks.prototype, "tick", Object.getOwnPropertyDescriptor(Tasks.prototype, "tick"));
  class Application {}
  Module({ imports: [ScheduleModule.forRoot()], providers: [Tasks] })(Application);
  const application = await NestFactory.createApplicationContext(Application, { logger });
  t.after(() => application.close());
  return host;
}

async function until(t, condition) {
  while (!condition()) await sleep(20, undefined, { signal: t.signal });
}

describe("runOnce with Nest", { concurrency: true, timeout: PATIENCE_MS }, () => {
  test("three hosts run a short job once, on a default server", async (t) => {
    const server = await startServer(t, false);
    let runCount = 0;
    const start = () =>
      startHost(
        t,
        runOnce(server.connect(), "short", PLAIN, () => (runCount += 1)),
      );
    const hosts = await Promise.all([start(), start(), start()]);
    await until(t, () => hosts.every(({ callCount }) => callCount >= 2));
    assert.equal(runCount, 1);
  });

  test("three hosts run a job beyond its lease once", async (t) => {
    const server = await startServer(t);
    let runCount = 0;
    let countAtEnd;
    const job = async ({ signal }) => {
      if ((runCount += 1) > 1) return;
      await sleep((LONG.lease + 2) * 1000, undefined, { signal });
      countAtEnd = runCount;
    };
    await Promise.all([1, 2, 3].map(() => startHost(t, runOnce(server.connect(), "long", LONG, job))));
    await until(t, () => countAtEnd !== undefined);
    assert.equal(countAtEnd, 1);
  });

  test("the job learns of a forced release, and Nest logs its failure", async (t) => {
    const server = await startServer(t);
    const job = (ticket) => Promise.all([once(ticket.signal, "abort"), server.takeAway(ticket)]);
    await startHost(t, runOnce(server.connect(), "forced", { ...LONG, holdMin: 200, logger }, job));
    await until(t, () => errors.some((line) => line.startsWith("LeaseEndedError")));
    assert.match(errors.join("\n"), /the hold is lost.*"forced", token \d+/);
  });

  test("Nest logs a job that returns an Observable", async (t) => {
    const server = await startServer(t, false);
    await startHost(
      t,
      runOnce(server.connect(), "cold", PLAIN, () => of(1)),
    );
    await until(t, () => errors.some((line) => line.includes("lastValueFrom")));
  });

  test("Nest logs a server without long holds", async (t) => {
    const server = await startServer(t, false);
    let runCount = 0;
    await startHost(
      t,
      runOnce(server.connect(), "refused", LONG, () => (runCount += 1)),
    );
    await until(t, () => errors.some((line) => line.includes("TICKETING_LONG_HOLDS")));
    assert.equal(runCount, 0);
  });
});
