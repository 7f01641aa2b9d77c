// The client while the program has taken all threads of libuv's pool.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { open, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { startServer } from "./support/real-server.js";

const THREAD_COUNT = Number(process.env.UV_THREADPOOL_SIZE ?? 4);
const LEASE_SECONDS = 5;

test("connecting to an IP address, replies and renewals need no free thread of the pool", async (t) => {
  const server = await startServer(t);
  const directory = mkdtempSync(join(tmpdir(), "ticketing-"));
  const pipe = join(directory, "pipe");
  execFileSync("mkfifo", [pipe]);
  // Opening a named pipe blocks its thread until the pipe has a writer.
  const readers = Array.from({ length: THREAD_COUNT }, () => open(pipe, "r"));
  let hasPoolRun = false;
  const witness = stat(directory).then(() => (hasPoolRun = true));
  try {
    const ticket = await server.connect().acquire("a", { wait: 30, lease: LEASE_SECONDS, holdMax: 600 });
    await sleep((LEASE_SECONDS + 1) * 1000, undefined, { signal: ticket.signal });
    assert.equal(await ticket.release(), "released");
    assert.equal(hasPoolRun, false);
  } finally {
    const writer = openSync(pipe, "r+");
    await Promise.all([witness, ...readers.map(async (reader) => (await reader).close())]);
    closeSync(writer);
    rmSync(directory, { recursive: true });
  }
});
