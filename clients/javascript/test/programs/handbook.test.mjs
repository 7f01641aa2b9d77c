import assert from "node:assert/strict";
import { test } from "node:test";
import { startServer } from "ticketing-client/testing";

test("an order has one holder", async (t) => {
  const server = await startServer();
  t.after(() => server.stop());
  await server.broker().withLock("order-1234", { wait: 5, lease: 30 }, async () => {
    await assert.rejects(server.broker().acquire("order-1234", { wait: 0, lease: 30 }), { code: "Timeout" });
  });
});
