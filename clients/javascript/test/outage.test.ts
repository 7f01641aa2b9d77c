// Tests of an outage that outlasts a call.

import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, friendly, serve } from "./support/broker.js";
import { until, type Received } from "./support/server.js";

const notActive = ({ peer, requestId }: Received): void => peer.reply("E", requestId, Buffer.from([3]));

test("an unconfirmed release is retried after a pause of a second", async () => {
  const answer = friendly();
  let serving = true;
  let events = 0;
  const server = await serve({ onRequest: (request) => (serving ? answer : notActive)(request) });
  const broker = connect(server.address, { listener: { released: () => (events += 1) } });
  const ticket = await broker.acquire("k", { wait: 5, lease: 1 });
  serving = false;
  await assert.rejects(ticket.release(), { code: "ReleaseUnconfirmed" });
  const begin = performance.now();
  await until(() => performance.now() - begin > 300, "the end of the call's last attempt");
  serving = true;
  const count = server.requests.length;
  await until(() => server.requests.length > count, "another attempt");
  assert.ok(performance.now() - begin > 900);
  assert.equal(server.requests.at(-1)!.token, ticket.token);
  await broker.close();
  assert.equal(events, 1);
});
