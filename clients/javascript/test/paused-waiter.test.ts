// A waiter that is paused until after its answer grace, and whose connection is lost.

import assert from "node:assert/strict";
import { test } from "node:test";
import { ANSWER_GRACE_MS } from "../src/limits.js";
import { connect, serve, silent } from "./support/broker.js";
import { until, withdraws } from "./support/server.js";

const WAIT_SECONDS = 1;
const PAUSE_MS = WAIT_SECONDS * 1000 + ANSWER_GRACE_MS + 200;

function pauseProcess(): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, PAUSE_MS);
}

for (const first of ["the loss", "the end of the grace"] as const) {
  test(`close waits for the withdrawals if the broker first notices ${first}`, async (context) => {
    const server = await serve({ onRequest: silent });
    // The listener runs before the calls learn of the loss, and no timer can fire in between.
    const disconnected = context.mock.fn((): void => undefined);
    if (first === "the loss") disconnected.mock.mockImplementationOnce(pauseProcess);
    const broker = connect(server.address, { listener: { disconnected } });

    const calls = [
      broker.acquire("plain", { wait: WAIT_SECONDS, lease: 30 }),
      broker.acquire("long", { waitMax: WAIT_SECONDS, lease: 30 }),
    ];
    await until(() => server.requests.length >= 2, "both acquires");
    const acquires = server.requests.slice(0, 2);

    for (const { socket } of server.peers) socket.destroy();
    if (first === "the end of the grace") pauseProcess();
    await Promise.all(calls.map((call) => assert.rejects(call, { code: "Indeterminate" })));
    await broker.close();

    const withdrawn = acquires.map((acquire) => server.requests.some((request) => withdraws(request, acquire)));
    assert.deepEqual(withdrawn, [true, true]);
  });
}
