// The messages of acquires that fail.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Broker, LeaseEndedError, TimeoutError } from "../src/index.js";
import { brokerOptions, targetOfEnvironment, type Environment } from "../src/target.js";
import { connect, friendly, serve, TIMES } from "./support/broker.js";
import { startServer } from "./support/real-server.js";
import { ScriptedServer, until } from "./support/server.js";

const TOKEN = "the-token-of-the-server";
const OTHER_TOKEN = "the-token-of-the-client";

/** Returns the error of a broker whose connections have each failed, with ADDRESS for every address. */
async function failure(options: ConstructorParameters<typeof Broker>[0]): Promise<string> {
  let failureCount = 0;
  const { addresses, ...rest } = options;
  const list = [addresses].flat();
  const broker = connect(list, { ...rest, listener: { disconnected: () => (failureCount += 1) } });
  await until(() => failureCount >= 2 * Math.max(2, list.length), "failed attempts");
  return broker.ready(0).then(
    () => "connected",
    (error: unknown) => String(error).replace(/127\.0\.0\.1:\d+/g, "ADDRESS"),
  );
}

test("Timeout states the fact and one step", () => {
  assert.equal(new TimeoutError().message, "timed out waiting for the lock; ticketing-server locks shows who holds the key");
});

test("the fixed text of LeaseEnded also names the causes of a lost long hold", () => {
  assert.match(
    new LeaseEndedError().message,
    /or hold; if a long hold ended early, a renewal failed or an operator freed it, so/,
  );
});

test("a single server's refusal says whether the client had a token", async () => {
  const { address: addresses } = await serve({ token: TOKEN });
  assert.equal(
    await failure({ addresses }),
    "UnauthorizedError: the server needs a token, and none was given; put it in the URL, as in ticketing://TOKEN@HOST",
  );

  const refused = "UnauthorizedError: ADDRESS refused the token; check that it is this server's client token";
  assert.equal(await failure({ addresses, token: OTHER_TOKEN }), refused);
  assert.equal(
    await failure({ addresses, token: `user:${TOKEN}` }),
    `${refused}; the token has a colon, and a URL takes no user name: write ticketing://TOKEN@HOST`,
  );
});

test("a server that froze under a working connection isn't only reported as a silent port", async (context) => {
  const server = await startServer(context);
  const broker = server.connect();
  const ticket = await broker.acquire("k", TIMES);

  server.signal("SIGSTOP");
  await assert.rejects(ticket.release(), { code: "ReleaseUnconfirmed" });
  // The spare connection's reason may follow, if the server froze during its handshake.
  await assert.rejects(broker.ready(0), { code: "NotConnected", message: /may be down \(before: the connection went silent\)/ });
});

test("a port that hangs up at once is reported as closed", async () => {
  const server = await serve({ hello: Buffer.alloc(0) });
  const reasons: string[] = [];
  connect(server.address, { listener: { disconnected: ({ reason }) => reasons.push(reason) } });

  await until(() => server.peers.length === 2, "two connections");
  for (const { socket } of server.peers) socket.end();
  await until(() => reasons.length > 0, "the end of a connection");
  assert.equal(reasons[0], "closed during the handshake; check the address, the server and the TLS settings");
});

test("a refused connection says so if its address is only the default", async () => {
  const server = await ScriptedServer.start();
  const { address } = server;
  await server.stop();
  // A free port stands in for the default one, which a real server may be using.
  const failureIn = (environment: Environment): Promise<string> =>
    failure({ ...brokerOptions(targetOfEnvironment(environment), {}), addresses: address });

  assert.equal(
    await failureIn({}),
    "NotConnectedError: no server could be reached: nothing is listening on ADDRESS, which is the default because no URL was given; " +
      "set TICKETING_URL to your server's URL",
  );
  for (const environment of [{ TICKETING_URL: "ticketing://127.0.0.1" }, { TICKETING_ADDRESSES: "127.0.0.1" }]) {
    assert.match(await failureIn(environment), /reached: connect ECONNREFUSED ADDRESS; check the address/);
  }
});

for (const [budget, message] of [
  [
    undefined,
    "the lease ran out before this process could use the lock, as after a pause; " + "retry, with a longer lease if this recurs",
  ],
  [0.5, "the lock was granted with too little lease left and is being released; ask for a longer lease"],
] as const) {
  test(`a grant that is read after its lease, with a budget of ${budget}`, async () => {
    const answer = friendly();
    const server = await serve({
      onRequest(request) {
        answer(request);
        if (request.op === "A") Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_100);
      },
    });
    await assert.rejects(connect(server.address).acquire("k", { wait: 5, lease: 1, budget }), {
      code: "InsufficientLease",
      message,
    });
  });
}
