// Worker pools such as Piscina block a thread as soon as its task has settled.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import { serve, TIMES } from "./support/broker.js";
import { until, withdraws } from "./support/server.js";

const TASK = `
  const { parentPort, workerData } = require("node:worker_threads");
  import(workerData.client).then(async ({ Broker }) => {
    const broker = new Broker({ addresses: workerData.address });
    const cancel = new AbortController();
    parentPort.once("message", () => cancel.abort());
    await broker.acquire("k", { ...workerData.times, signal: cancel.signal }).catch(() => undefined);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  });
`;

function startWorker(address: string, times: object): Worker {
  const client = new URL("../src/index.js", import.meta.url).href;
  return new Worker(TASK, { eval: true, workerData: { client, address, times } });
}

test("a cancelled acquire is withdrawn before its thread sleeps", async (t) => {
  const { address, requests } = await serve({});
  const worker = startWorker(address, { ...TIMES, wait: 60 });
  t.after(() => worker.terminate());
  await until(() => requests.length > 0, "the acquire");

  worker.postMessage("cancel");
  await until(() => requests.some((request) => withdraws(request, requests[0]!)), "the withdrawal");
});

test("a long hold that is cancelled during its first renewal is released before its thread sleeps", async (t) => {
  const { address, requests } = await serve({
    onRequest(request) {
      if (request.op === "A") request.peer.grant(request, 7n);
    },
  });
  const worker = startWorker(address, { ...TIMES, holdMax: 600 });
  t.after(() => worker.terminate());
  await until(() => requests.some(({ op }) => op === "G"), "the renewal");

  worker.postMessage("cancel");
  await until(() => requests.some(({ op, token }) => op === "R" && token === 7n), "the release");
  assert.equal(requests.filter(({ op }) => op === "A").length, 1);
});
