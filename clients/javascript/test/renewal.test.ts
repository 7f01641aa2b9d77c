// Tests of long holds that the conformance tests cannot make from outside the process.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { InvalidInputError, LeaseEndedError } from "../src/index.js";
import { connect, friendly, serve } from "./support/broker.js";
import { until } from "./support/server.js";

test("a renewal that is confirmed while the event loop is blocked does not revive the hold", async () => {
  const answer = friendly();
  const server = await serve({
    onRequest: (request) => {
      answer(request);
      const renewals = server.requests.filter(({ op }) => op === "G");
      // Until the lease has ended, but not the one that this renewal would begin.
      if (request === renewals[1]) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_400);
    },
  });
  const work = connect(server.address).withLock("a", { wait: 0, lease: 2, holdMax: 60 }, async (ticket) => {
    await until(() => server.requests.filter(({ op }) => op === "G").length === 2, "the second renewal");
    await sleep(50);
    assert.equal(ticket.remainingMs, 0);
    assert.ok(ticket.signal.aborted);
  });
  await assert.rejects(work, LeaseEndedError);
});

test("the renewals do not keep a forgotten ticket", async () => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  const server = await serve({ onRequest: friendly() });
  await connect(server.address)
    .acquire("a", { wait: 0, lease: 30, holdMax: 60 })
    .then(() => undefined);
  await sleep(1_100);
  await until(() => {
    collect();
    return server.requests.some(({ op }) => op === "R");
  }, "the release");
});

test("holdMax is a whole number", async () => {
  const broker = connect((await serve({})).address);
  for (const holdMax of [0, 30.5, NaN, Infinity, "60" as unknown as number]) {
    await assert.rejects(broker.acquire("a", { wait: 0, lease: 30, holdMax }), InvalidInputError);
  }
});

test("closing the broker during a hold tells the work when the last lease ends", async () => {
  const server = await serve({ onRequest: friendly() });
  const broker = connect(server.address);
  const work = broker.withLock("a", { wait: 5, lease: 3, holdMax: 600 }, async (ticket) => {
    const { signal, validBefore } = ticket;
    await broker.close();
    await until(() => signal.aborted, "the notice");
    assert.ok(ticket.validBefore <= validBefore);
  });
  await assert.rejects(work, LeaseEndedError);
});
