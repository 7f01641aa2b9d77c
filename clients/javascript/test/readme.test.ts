// Runs the README's programs with work that goes wrong.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { startServer } from "../src/testing.js";

const PACKAGE = new URL("../../../", import.meta.url);
const RUN_MS_MAX = 60_000;

const README = readFileSync(new URL("README.md", PACKAGE), "utf8");

function run(program: string, url: string): Promise<{ exitCode: unknown; output: string; errors: string }> {
  const options = { cwd: PACKAGE, env: { TICKETING_URL: url }, timeout: RUN_MS_MAX };
  return new Promise((resolve) => {
    execFile(process.execPath, ["--input-type=module", "--eval", program], options, (error, output, errors) =>
      resolve({ exitCode: error === null ? 0 : error.code, output, errors }),
    );
  });
}

test("the first program fails if its work outlasts the lease", async (context) => {
  const server = await startServer();
  context.after(() => server.stop());
  // The work ends only when a rival has got the key.
  const work = `
    const rival = Broker.fromEnv();
    await (await rival.acquire("order-1234", { wait: 30, lease: 30 })).release();
    await rival.close();
    console.log("a rival held the key");`;
  const first = /```js\n(.*?)```/s.exec(README)![1]!;
  const program = first.replace("lease: 30", "lease: 2").replace(/console\.log\(`holding.*/, work);

  const { exitCode, output, errors } = await run(program, server.url());
  assert.equal(output, "a rival held the key\n");
  assert.equal(exitCode, 1);
  assert.match(errors, /LeaseEndedError: the lease of 2 s ended before the work did/);
});

test("no program that takes a lock gets a warning", async (context) => {
  const server = await startServer({ longHolds: true });
  context.after(() => server.stop());
  const pages = README + readFileSync(new URL("adapters/README.md", PACKAGE), "utf8");
  const programs = [...pages.matchAll(/<!-- run.*?```js\n(.*?)```/gs)].map(([, program]) => program!);
  const locking = programs.filter((program) => program.includes("with fencing token"));

  assert.ok(locking.length > 0);
  for (const program of locking) {
    const { exitCode, errors } = await run(program, server.url());
    assert.deepEqual({ exitCode, errors }, { exitCode: 0, errors: "" }, program);
  }
});
