// The program in the README for node-cron, with a task that is running when the process gets TERM.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { promisify } from "node:util";
import { startServer } from "../dist/esm/testing.js";

const CLIENT = new URL("..", import.meta.url);
const PATIENCE_MS = 60_000;

/** It runs in the other process. */
async function workUntilRenewed(ticket) {
  const { validBefore, signal } = ticket;
  process.kill(process.pid, "SIGTERM");
  while (ticket.validBefore <= validBefore && !signal.aborted) await new Promise((resolve) => setTimeout(resolve, 20));
  console.log(signal.aborted ? "lost" : "renewed");
}

test("after TERM, the README's program renews a task's lock until the task ends, and then exits", async (t) => {
  const server = await startServer({ longHolds: true });
  t.after(() => server.stop());
  const program = /```js\n(.*?)```/s
    .exec(readFileSync(new URL("node-cron/README.md", CLIENT), "utf8"))[1]
    .replace("{ holdMax", "{ lease: 9, holdMax")
    .replace(/coordinator\.task\(.*\)/, `coordinator.task(${workUntilRenewed})`);
  const options = { cwd: CLIENT, env: { TICKETING_URL: server.url() }, timeout: PATIENCE_MS, killSignal: "SIGKILL" };
  const { stdout, stderr } = await promisify(execFile)(process.execPath, ["--input-type=module", "--eval", program], options);
  assert.match(stdout, /^renewed$/m);
  assert.doesNotMatch(stderr, /ticketing:/);
});
