// The same programs on redlock with Redis, and on the adapter. It needs the built helpers of the client's tests.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { on } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { inspect } from "node:util";
import Redis from "ioredis";
import Original from "redlock";
import Adapter from "../dist/esm/adapters/redlock.js";
import { startServer } from "../dist/test/test/support/real-server.js";

const PATIENCE_MS = 120_000;
const MINUTE_MS = 60_000;
/** The original has this long for each extension, so that a busy machine does not make it lose its lock. */
const SETTINGS = { retryCount: 0, automaticExtensionThreshold: 3_000 };
const DURATION_MS = 4_000;
/** Longer than the adapter's lease for that duration. */
const WORK_MS = 7_500;
/** Longer than the client waits before it sends a release again. */
const FREEZE_MS = 3_000;

async function startOriginal(t) {
  const directory = mkdtempSync(join(tmpdir(), "ticketing-"));
  const path = join(directory, "redis");
  const server = spawn("redis-server", ["--port", "0", "--unixsocket", path, "--save", "", "--dir", directory]);
  const clients = [];
  t.after(() => {
    for (const client of clients) client.disconnect();
    server.kill("SIGKILL");
    rmSync(directory, { recursive: true });
  });
  for await (const [line] of on(createInterface(server.stdout), "line", { signal: t.signal })) {
    if (/ready to accept connections/i.test(line)) break;
  }
  const connect = () => {
    clients.push(new Redis({ path }));
    return new Original([clients.at(-1)], SETTINGS);
  };
  return { connect, signal: (name) => server.kill(name) };
}

async function startAdapter(t, log) {
  const server = await startServer(t);
  const settings = { ...SETTINGS, logger: { error: (line) => log.push(line) } };
  return { connect: () => new Adapter([server.connect()], settings), signal: server.signal };
}

/** Runs the program on both. Each must give the expected result, and the adapter must log only lines with these first clauses. */
function compare(name, expected, program, expectedLog = []) {
  test(name, async (t) => {
    const log = [];
    const servers = await Promise.all([startOriginal(t), startAdapter(t, log)]);
    const [original, adapter] = await Promise.all(servers.map((server) => program(server).catch(String)));
    const clauses = log.map((line) => line.split(",")[0]);
    assert.deepEqual({ original, adapter, log: clauses }, { original: expected, adapter: expected, log: expectedLog });
  });
}

function outcome(promise) {
  return promise.then(
    () => "ok",
    (error) => error.name,
  );
}

function tryLock(redlock) {
  return outcome(redlock.using(["a"], MINUTE_MS, async () => undefined));
}

describe("redlock and its adapter", { concurrency: true, timeout: PATIENCE_MS }, () => {
  compare("using keeps the lock for a routine that outlasts its duration", [false, "ExecutionError", "ok"], async (server) => {
    const rival = server.connect();
    const atEnd = await server.connect().using(["a", "b"], DURATION_MS, async (signal) => {
      await sleep(WORK_MS);
      return [signal.aborted, await tryLock(rival)];
    });
    return [...atEnd, await tryLock(rival)];
  });

  compare("each of five extensions keeps the lock, which then ends by itself", ["ExecutionError", "ok"], async (server) => {
    const rival = server.connect();
    let lock = await server.connect().acquire(["a"], DURATION_MS);
    for (let count = 0; count < 5; count += 1) {
      await sleep(WORK_MS / 5);
      lock = await lock.extend(DURATION_MS);
    }
    return [await tryLock(rival), await outcome(rival.acquire(["a"], MINUTE_MS, { retryCount: -1 }))];
  });

  compare(
    "one extension outlasts the first duration",
    ["ExecutionError", "ExecutionError", "ok"],
    async (server) => {
      const first = await server.connect().acquire(["a"], DURATION_MS);
      const second = await first.extend(MINUTE_MS);
      await sleep(WORK_MS);
      return [await tryLock(server.connect()), await outcome(first.extend(MINUTE_MS)), await outcome(second.release())];
    },
    ["ticketing: extend(60000) cannot lengthen the lease of 6 s"],
  );

  compare("releases during a freeze of the server succeed", ["ok", "ok"], async (server) => {
    const redlock = server.connect();
    const lock = await redlock.acquire(["a"], MINUTE_MS);
    let released;
    const used = redlock.using(["b"], MINUTE_MS, async () => {
      server.signal("SIGSTOP");
      setTimeout(() => server.signal("SIGCONT"), FREEZE_MS);
      released = outcome(lock.release());
    });
    return [await outcome(used), await released];
  });

  compare("a lock can be logged, copied and stored as JSON", [true, true, "ok", "ok", "ExecutionError"], async (server) => {
    const redlock = server.connect();
    const lock = await redlock.acquire(["a"], MINUTE_MS);
    const copy = { ...lock };
    const extended = await redlock.extend({ ...copy }, 2 * MINUTE_MS, { retryCount: 1 });
    const stored = JSON.parse(JSON.stringify(extended));
    return [
      inspect(lock).includes(lock.value),
      [copy, stored].every(({ expiration }) => expiration > Date.now()),
      await outcome(redlock.release(stored)),
      await tryLock(redlock),
      await outcome(redlock.release(stored)),
    ];
  });
});

// It runs alone, because it keeps the event loop busy.
describe("redlock and its adapter under load", { timeout: PATIENCE_MS }, () => {
  compare("2,000 calls of using for free keys begin at once", { ok: 2_000 }, async (server) => {
    const redlock = server.connect();
    const calls = Array.from({ length: 2_000 }, (_, index) => redlock.using([`key-${index}`], MINUTE_MS, () => sleep(10)));
    const counts = {};
    for (const name of await Promise.all(calls.map(outcome))) counts[name] = (counts[name] ?? 0) + 1;
    return counts;
  });
});
