// Tests of a server that stands still.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { announce, cluster, silent } from "./support/broker.js";
import { until } from "./support/server.js";

const PATIENT = { wait: 10, lease: 30 };

test("an answer that waits to be read ends a suspicion, however long the event loop was busy", async () => {
  const { nodes, broker } = await cluster([0, 1, 2], () => ({
    onRequest: (request) => {
      silent(request);
      if (request.op === "R" && request.requestId === 3n) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 600);
    },
  }));
  const { requests, peers } = nodes[0]!;
  const call = broker.acquire("k", PATIENT);
  await until(() => requests.length === 1, "the request");
  announce(nodes[1]!, 1);
  await until(() => requests.length >= 2, "the probe");
  await sleep(50);
  peers[0]!.grant(requests[0]!, 9n);
  assert.equal((await call).token, 9n);
});
