// Tests of the built package in its own processes and worker threads.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { Worker } from "node:worker_threads";
import { friendly, serve } from "./support/broker.js";

const start = promisify(execFile);

for (const name of ["module.mjs", "script.cjs"]) {
  const program = fileURLToPath(new URL(`../../../test/programs/${name}`, import.meta.url));

  test(`${name} runs as a process, and then in two worker threads at once`, async () => {
    const server = await serve({ onRequest: friendly() });
    await start(process.execPath, [program, server.address]);
    const workers = [1, 2].map(() => new Worker(program, { argv: [server.address] }));
    const statuses = await Promise.all(workers.map((worker) => once(worker, "exit")));
    assert.deepEqual(statuses, [[0], [0]]);
    assert.deepEqual(server.requests.map(({ op }) => op).sort(), ["A", "A", "A", "R", "R", "R"]);
  });
}

// Even an optional peer makes npm refuse the package in a project that has another version of the peer.
test("the package has no dependencies or peers", () => {
  const manifest = JSON.parse(readFileSync(new URL("../../../package.json", import.meta.url), "utf8")) as object;
  assert.deepEqual(
    Object.keys(manifest).filter((field) => /dependencies/i.test(field)),
    ["devDependencies"],
  );
});
