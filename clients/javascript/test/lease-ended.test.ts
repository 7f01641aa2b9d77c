// What `LeaseEndedError` says about the cause. The server is a real one, because a scripted one would be blocked too.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { runOnce } from "../src/adapters/run-once.js";
import type { Ticket } from "../src/index.js";
import { startServer as startTestServer } from "../src/testing.js";
import { startServer } from "./support/real-server.js";

const ENDED = "ended before the work did, so another client may have held the key";
const HOLD = { wait: 5, lease: 2, holdMax: 600 };
const LONGER_THAN_LEASE_MS = 2_500;
const LOST = `the long hold ${ENDED} "k"; a renewal failed or an operator freed it, so look for the key in the server's log`;
const BLOCKED = new RegExp(
  `^the long hold ${ENDED} "(a|b|job)"; the event loop was blocked for (2\\.[5-9]|[3-9](\\.\\d)?) s, which stops renewals, ` +
    "so ask for a lease that covers blocking work$",
);

function block(): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, LONGER_THAN_LEASE_MS);
}

/** Waits for the end of the lease, and throws the reason of the ticket's signal. */
async function outlast({ signal }: Ticket): Promise<void> {
  if (!signal.aborted) await once(signal, "abort");
  signal.throwIfAborted();
}

test("a plain lease is named with its length, even if the event loop was blocked", async (context) => {
  const broker = (await startServer(context)).connect();
  await assert.rejects(broker.withLock("k", { wait: 5, lease: 2 }, block), {
    code: "LeaseEnded",
    message: `the lease of 2 s ${ENDED} "k"; ask for a longer lease`,
    stack: /^LeaseEndedError: the lease of 2 s/,
  });
});

test("a long hold that reaches its maximum names holdMax", async (context) => {
  const broker = (await startServer(context)).connect();
  await assert.rejects(broker.withLock("k", { ...HOLD, holdMax: 3 }, outlast), {
    message: `the long hold of 3 s ${ENDED} "k"; raise holdMax`,
  });
});

test("a blocked event loop is named, whenever the program learns of the loss", async (context) => {
  const broker = (await startServer(context)).connect();
  await assert.rejects(broker.withLock("a", HOLD, block), { message: BLOCKED });
  await assert.rejects(
    runOnce(broker, "job", { holdMin: 1, lease: 2, holdMax: 600, logger: { error: () => undefined } }, block)(),
    {
      message: BLOCKED,
    },
  );

  const later = broker.withLock("b", HOLD, async (ticket) => {
    block();
    await sleep(500);
    await outlast(ticket);
  });
  await assert.rejects(later, { message: BLOCKED });
});

test("the event loop isn't blamed for a hold that an operator freed", async (context) => {
  const server = await startServer(context);
  const work = server.connect().withLock("k", HOLD, async (ticket) => {
    await server.takeAway(ticket);
    await outlast(ticket).catch(block);
  });
  await assert.rejects(work, { message: LOST });
});

test("the event loop isn't blamed for a block that followed an outage", async (context) => {
  const server = await startServer(context);
  const work = server.connect().withLock("k", HOLD, async (ticket) => {
    server.signal("SIGSTOP");
    await outlast(ticket).catch(() => sleep(100));
    server.signal("SIGCONT");
    block();
  });
  await assert.rejects(work, { message: LOST });
});

test("the event loop isn't blamed if the process was stopped", async (context) => {
  const server = await startTestServer({ longHolds: true });
  context.after(() => server.stop());
  const program = `
    import { Broker } from "ticketing-client";
    const broker = Broker.fromEnv();
    await broker.withLock("k", { wait: 5, lease: 4, holdMax: 600 }, ({ signal }) => new Promise((resolve) => {
      signal.addEventListener("abort", resolve);
      console.log("holding");
    })).catch((error) => console.error(error.message));
    await broker.close();`;
  const child = spawn(process.execPath, ["--input-type=module", "--eval", program], {
    cwd: new URL("../../../", import.meta.url),
    env: { TICKETING_URL: server.url() },
  });
  context.after(() => child.kill("SIGKILL"));

  await once(child.stdout, "data");
  // Let the child return to its event loop.
  await sleep(600);
  child.kill("SIGSTOP");
  await sleep(4_500);
  child.kill("SIGCONT");
  assert.equal(await text(child.stderr), `${LOST}\n`);
});
