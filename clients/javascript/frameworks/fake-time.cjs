// What must work while a test runner fakes time. Each runner's own file has faked it before it loads the client.

const assert = require("node:assert/strict");
const { once } = require("node:events");

const HOUR_MS = 3_600_000;

/** Returns the tests by their names. `load` turns the fakes on, and gives `startServer` and a function that advances time. */
module.exports = (load) => {
  const withBroker = (check) => async () => {
    const { startServer, advance } = await load();
    const server = await startServer({ longHolds: true });
    try {
      await check(server.broker(), advance);
    } finally {
      await server.stop();
    }
  };
  return Object.entries({
    "a lock is granted, and a wait for it ends": withBroker(async (broker) => {
      await broker.withLock("k", { wait: 30, lease: 60 }, async () => {
        await assert.rejects(broker.acquire("k", { wait: 1, lease: 60 }), { code: "Timeout" });
      });
    }),
    "fake time ends neither a lease nor a wait": withBroker(async (broker, advance) => {
      const ticket = await broker.acquire("k", { wait: 30, lease: 60 });
      const { signal } = ticket;
      const next = broker.acquire("k", { wait: 30, lease: 60 });
      advance(HOUR_MS);
      assert.ok(ticket.remainingMs > 0 && !signal.aborted);
      assert.equal(await ticket.release(), "released");
      assert.equal(await (await next).release(), "released");
    }),
    "real time ends a lease and renews a hold": withBroker(async (broker) => {
      const hold = await broker.acquire("hold", { wait: 30, lease: 6, holdMax: 600 });
      const { validBefore } = hold;
      const { signal } = await broker.acquire("plain", { wait: 30, lease: 4 });
      await once(signal, "abort");
      assert.ok(hold.validBefore > validBefore);
      assert.equal(await hold.release(), "released");
    }),
  });
};
