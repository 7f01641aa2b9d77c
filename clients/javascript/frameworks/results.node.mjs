// Blocks that return the objects of real libraries. It needs the built helpers of the client's tests.

import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import Bluebird from "bluebird";
import knex from "knex";
import { legacy_createStore as createStore } from "redux";
import { BehaviorSubject, defer, map, of, Subject } from "rxjs";
import { runOnce } from "../dist/esm/adapters/run-once.js";
import { startServer } from "../dist/test/test/support/real-server.js";

const TIMES = { wait: 0, lease: 30 };

test("a Redux store and a Subject are returned as they are", async (t) => {
  const broker = (await startServer(t)).connect();

  for (const [index, result] of [createStore(() => 0), new BehaviorSubject(1), new Subject()].entries()) {
    assert.equal(await broker.withLock("k", TIMES, () => result), result);
    assert.equal(await runOnce(broker, `job ${index}`, { holdMin: 1 }, () => result)(), result);
  }
});

test("Knex's builders are refused without running, and the remedy runs each once", async (t) => {
  const broker = (await startServer(t)).connect();
  const database = knex({ client: "pg" });
  const { mock } = t.mock.method(database.client, "runner", () => ({ run: async () => 1 }));
  const updates = () => [1, 2].map((id) => database("seats").where({ id }).update({ sold: true }));

  for (const block of [updates, () => [database.raw("select 1")]]) {
    await assert.rejects(broker.withLock("k", TIMES, block), /an array of query builders/);
  }
  assert.equal(mock.callCount(), 0);

  await broker.withLock("k", TIMES, () => Promise.allSettled(updates()));
  assert.equal(mock.callCount(), 2);
});

test("Bluebird's promises exclude a rival, and their failure is thrown", async (t) => {
  const broker = (await startServer(t)).connect();
  const rival = () => broker.acquire("k", TIMES).catch(({ code }) => code);

  const [outcome] = await broker.withLock("k", TIMES, () => [Bluebird.delay(50).then(rival)]);
  assert.equal(await outcome, "Timeout");

  const failing = broker.withLock("k", TIMES, () => [Bluebird.delay(5).throw(new Error("out of stock"))]);
  await assert.rejects(failing, /out of stock/);
});

test("an Observable is refused whether RxJS was loaded before or after symbol-observable", async (t) => {
  const broker = (await startServer(t)).connect();
  const require = createRequire(import.meta.url);
  require("symbol-observable");
  for (const path of Object.keys(require.cache)) if (path.includes("rxjs")) delete require.cache[path];
  const later = require("rxjs").of(1);
  assert.ok("@@observable" in of(1) && Symbol.observable in later);

  const piped = new BehaviorSubject(1).pipe(map(() => assert.fail("subscribed")));
  for (const [index, result] of [defer(() => assert.fail("subscribed")), piped, later].entries()) {
    await assert.rejects(runOnce(broker, `job ${index}`, { holdMin: 1 }, () => result)(), /returned an Observable/);
    await assert.rejects(
      broker.withLock("k", TIMES, () => result),
      /returned an Observable/,
    );
  }
});
