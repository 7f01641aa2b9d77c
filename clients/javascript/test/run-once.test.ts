// Tests of the wrapper for scheduled jobs that need no scheduler.

import assert from "node:assert/strict";
import { test } from "node:test";
import { runOnce, type RunOnceOptions } from "../src/adapters/run-once.js";
import { InvalidInputError } from "../src/index.js";
import { startServer } from "./support/real-server.js";

test("a job gets its arguments, is skipped within its minimum even after it failed, and runs again after it", async (t) => {
  const broker = (await startServer(t, false)).connect();
  const failing = runOnce(broker, "failing", { holdMin: 200 }, () => Promise.reject(new Error("its own")));
  await assert.rejects(failing(), /its own/);
  assert.equal(await failing(), undefined);

  const job = runOnce(broker, "a b", { holdMin: 0.1, prefix: "app/" }, ({ keys }, suffix: string) => keys.join() + suffix);
  assert.equal(await job("!"), "app/a%20b!");
  await broker.withLock("app/a%20b#min", { wait: 30, lease: 30 }, () => undefined);
  assert.equal(await job("?"), "app/a%20b?");
});

test("invalid options are refused before the first run", async (t) => {
  const broker = (await startServer(t)).connect();
  const invalid = [
    undefined,
    {},
    { holdMin: 0 },
    { holdMin: "5" },
    { holdMin: 5, lease: 251 },
    { holdMin: 5, holdMax: 29 },
    { holdMin: 5, wait: 1 },
  ];
  for (const options of invalid) assert.throws(() => runOnce(broker, "a", options as RunOnceOptions, () => 1), InvalidInputError);
  assert.throws(() => runOnce(broker, "", { holdMin: 5 }, () => 1), InvalidInputError);
});

test("a job's thenable runs under the lock, with the caller's this", async (t) => {
  const broker = (await startServer(t, false)).connect();
  const service = {
    key: "lazy",
    job: runOnce(broker, "lazy", { holdMin: 200 }, function (this: { key: string }) {
      const query: PromiseLike<unknown> = {
        then: (...handlers) =>
          broker
            .acquire(this.key, { wait: 0, lease: 5 })
            .catch(String)
            .then(...handlers),
      };
      return query;
    }),
  };
  assert.match(String(await service.job()), /^TimeoutError/);
});

test("more jobs than the broker's limit wait for their turn", async (t) => {
  const broker = (await startServer(t, false)).connect({ pendingCountMax: 4 });
  const indices = [...Array(20).keys()];
  const results = await Promise.all(indices.map((index) => runOnce(broker, `job ${index}`, { holdMin: 200 }, () => index)()));
  assert.deepEqual(results, indices);
});
