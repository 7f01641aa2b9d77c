// Takes a lock with each adapter of an installed client.

import assert from "node:assert/strict";
import { Broker } from "ticketing-client";
import { TicketingCoordinator } from "ticketing-client/node-cron";
import Redlock from "ticketing-client/redlock";
import { runOnce } from "ticketing-client/run-once";

const broker = Broker.fromEnv();

const coordinator = new TicketingCoordinator(broker, { holdMax: 60 });
assert.equal(await coordinator.shouldRun("cron", 1_000), true);
await coordinator.onComplete("cron");

assert.ok(await runOnce(broker, "job", { holdMin: 1 }, ({ token }) => token)());

await new Redlock([broker]).using(["order"], 30_000, async (_, token) => console.log(`holding with fencing token ${token}`));
await broker.close();
