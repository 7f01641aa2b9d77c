// Tests of the client against a scripted server.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type AcquireOptions, Broker, type BrokerOptions, type TicketingError } from "../src/index.js";
import { checkedBrokerOptions } from "../src/options.js";
import { connect, friendly, serve, silent, TIMES } from "./support/broker.js";
import { until, withdraws, type Received } from "./support/server.js";

test("acquires and releases one key and a set", async () => {
  const server = await serve({ onRequest: friendly() });
  const broker = connect(server.address);
  const ticket = await broker.acquire("order-1", TIMES);
  assert.equal(ticket.token, 1n);
  assert.deepEqual(ticket.keys, ["order-1"]);
  assert.ok(ticket.remainingMs > 29_000 && ticket.remainingMs <= 30_000);
  assert.equal(await ticket.release(), "released");
  assert.equal(await ticket.release(), "released");
  const set = await broker.acquireSet(["b", "a", "b"], TIMES);
  assert.deepEqual(set.keys, ["a", "b"]);
  assert.equal(await set.release(), "released");
  const single = await broker.acquireSet(["x", "x"], TIMES);
  await single.release();
  assert.deepEqual(
    server.requests.map(({ op }) => op),
    ["A", "R", "S", "G", "A", "R"],
  );
});

test("opens two connections to one address and stays with one", async () => {
  const server = await serve({ onRequest: friendly() });
  const broker = connect(server.address);
  await until(() => server.peers.length === 2, "two connections");
  await broker.ready(5);
  for (let turn = 0; turn < 4; turn++) await (await broker.acquire("k", TIMES)).release();
  assert.equal(new Set(server.requests.map(({ peer }) => peer)).size, 1);
});

test("a refused token is reported as Unauthorized", async () => {
  const server = await serve({ token: "0123456789abcdef" });
  const broker = connect(server.address, { token: "another-token-16" });
  await assert.rejects(broker.ready(0.3), { code: "Unauthorized" });
  await assert.rejects(broker.acquire("k", { wait: 1, lease: 30 }), { code: "Unauthorized" });
});

test("without a server an acquire is NotConnected, and the broker connects as soon as one starts", async () => {
  // The system does not assign ports in this range, so no other test uses this one.
  const port = 10_000 + (process.pid % 20_000);
  const broker = connect(`127.0.0.1:${port}`);
  await assert.rejects(broker.acquire("k", { wait: 1, lease: 30 }), {
    code: "NotConnected",
    message: /ECONNREFUSED 127\.0\.0\.1:/,
  });
  await serve({ onRequest: friendly() }, port);
  assert.equal((await broker.acquire("k", TIMES)).token, 1n);
});

test("Timeout and Busy are reported at once", async () => {
  const server = await serve({ onRequest: ({ peer, requestId }) => peer.reply(requestId <= 3n ? "T" : "B", requestId) });
  const broker = connect(server.address);
  await broker.ready(5);
  await until(() => server.peers.length === 2, "two connections");
  const codes: string[] = [];
  for (let turn = 0; turn < 4; turn++) {
    codes.push(
      await broker.acquire("k", TIMES).then(
        () => "granted",
        (error: unknown) => (error as TicketingError).code,
      ),
    );
  }
  assert.deepEqual(codes.sort(), ["Busy", "Busy", "Timeout", "Timeout"]);
});

for (const [name, lose] of [
  ["its connection ends", ({ peer }: Received) => peer.socket.destroy()],
  ["it is answered with I", ({ peer, requestId }: Received) => peer.reply("I", requestId)],
] as const) {
  test(`an acquire is withdrawn and sent again if ${name}`, async () => {
    const grant = friendly();
    const server = await serve({ onRequest: (request) => (server.requests.length === 1 ? lose(request) : grant(request)) });
    const broker = connect(server.address);
    assert.equal((await broker.acquire("k", TIMES)).token, 1n);
    const [lost, withdrawal, again] = server.requests;
    assert.ok(withdraws(withdrawal!, lost!));
    assert.notEqual(withdrawal!.peer, lost!.peer);
    assert.deepEqual([again!.op, again!.wait, server.requests.length], ["A", 5, 3]);
  });
}

test("a lost acquire is Indeterminate and not sent again if the server refuses its withdrawal", async () => {
  const server = await serve({
    onRequest: ({ op, peer, requestId }) => (op === "A" ? peer.socket.destroy() : peer.reply("N", requestId)),
  });
  const broker = connect(server.address);
  await assert.rejects(broker.acquire("k", TIMES), { code: "Indeterminate" });
  await broker.close();
  assert.deepEqual(
    server.requests.map(({ op }) => op),
    ["A", "R"],
  );
});

test("an acquire is retried after NotActive and rejected after other codes", async () => {
  let answered = 0;
  const grant = friendly();
  const server = await serve({
    onRequest: (request) => {
      answered += 1;
      if (answered === 1) request.peer.reply("E", request.requestId, Buffer.from([3]));
      else if (answered === 2) grant(request);
      else request.peer.reply("E", request.requestId, Buffer.from([2]));
    },
  });
  const broker = connect(server.address);
  assert.equal((await broker.acquire("k", TIMES)).token, 1n);
  await assert.rejects(broker.acquire("k", TIMES), { code: "Rejected", rejectionCode: 2 });
});

test("requests go to the leader named by M", async () => {
  const fingerprint = Buffer.alloc(32, 7);
  const grant = friendly();
  const servers = await Promise.all(
    [0, 1, 2].map((slot) =>
      serve({
        mode: "cluster",
        slot,
        fingerprint,
        onRequest: (request) => (slot === 2 ? grant(request) : request.peer.reply("M", request.requestId, Buffer.from([2]))),
      }),
    ),
  );
  const broker = connect(
    servers.map(({ address }) => address),
    { fingerprint },
  );
  await until(() => servers.every(({ peers }) => peers.length === 1), "three connections");
  await broker.ready(5);
  const ticket = await broker.acquire("k", TIMES);
  assert.deepEqual(ticket.domain, { mode: "cluster", fingerprint: fingerprint.toString("hex") });
  await ticket.release();
  await (await broker.acquire("k", TIMES)).release();
  assert.ok(servers[0]!.requests.length + servers[1]!.requests.length <= 2);
});

test("a cancelled acquire is withdrawn once, and its place is free at once", async () => {
  const server = await serve({ onRequest: silent });
  const broker = connect(server.address, { pendingCountMax: 1 });
  const cancel = new AbortController();
  const acquire = broker.acquire("k", { ...TIMES, signal: cancel.signal });
  await until(() => server.requests.length === 1, "the request arrives");
  cancel.abort(new Error("no longer wanted"));
  const next = broker.acquire("k", { ...TIMES, signal: AbortSignal.timeout(1) });
  await assert.rejects(acquire, { code: "Cancelled" });
  await assert.rejects(next, { code: "Cancelled" });
  await broker.close();
  const cancelled = server.requests[0]!;
  const withdrawals = server.requests.filter((request) => withdraws(request, cancelled));
  assert.deepEqual(
    withdrawals.map(({ peer }) => peer),
    [cancelled.peer],
  );
});

test("a grant that arrives during its withdrawal is released", async () => {
  const server = await serve({
    onRequest: (request) => {
      const acquire = server.requests[0]!;
      if (withdraws(request, acquire)) acquire.peer.grant(acquire, 77n);
      silent(request);
    },
  });
  const broker = connect(server.address);
  const cancel = new AbortController();
  const acquire = broker.acquire("k", { ...TIMES, signal: cancel.signal });
  await until(() => server.requests.length === 1, "the request arrives");
  cancel.abort();
  await assert.rejects(acquire, { code: "Cancelled" });
  await broker.close();
  assert.deepEqual(
    server.requests.map(({ op, token }) => [op, token]),
    [
      ["A", 0n],
      ["R", server.requests[0]!.requestId],
      ["R", 77n],
    ],
  );
});

test("many calls share a signal without a warning about a leak", async (context) => {
  const warn = context.mock.method(process, "emitWarning");
  const server = await serve({ onRequest: silent });
  const broker = connect(server.address);
  const cancel = new AbortController();
  const calls = Array.from({ length: 11 }, (_, index) => broker.acquire(`k${index}`, { ...TIMES, signal: cancel.signal }));
  await until(() => server.requests.length === 11, "the requests arrive");
  cancel.abort();
  for (const call of calls) await assert.rejects(call, { code: "Cancelled" });
  assert.equal(warn.mock.callCount(), 0);
});

test("undefined options have their defaults", async () => {
  const server = await serve({ onRequest: friendly() });
  const options = { fingerprint: undefined, token: undefined, tls: undefined, pendingCountMax: undefined };
  const broker = connect(server.address, options);
  await broker.acquire("k", { ...TIMES, budget: undefined, signal: undefined });
  const authorities = { ca: undefined, caFile: undefined, serverName: undefined, insecure: undefined };
  await assert.rejects(connect(server.address, { tls: authorities }).ready(0), { code: "NotConnected" });
});

test("an acquire cancelled before sending is not sent", async () => {
  const server = await serve({ onRequest: friendly() });
  const broker = connect(server.address);
  const signal = AbortSignal.abort();
  await assert.rejects(broker.acquire("k", { ...TIMES, signal }), { code: "Cancelled" });
  await broker.ready(5);
  assert.equal(server.requests.length, 0);
});

test("a grant with too little time left is released", async () => {
  const server = await serve({
    onRequest: (request) => {
      if (request.op === "A") setTimeout(() => request.peer.grant(request, 5n), 300);
      else request.peer.reply("R", request.requestId);
    },
  });
  const broker = connect(server.address);
  await assert.rejects(broker.acquire("k", { wait: 5, lease: 1, budget: 0.8 }), { code: "InsufficientLease" });
  await until(() => server.requests.some(({ op, token }) => op === "R" && token === 5n), "the release");
});

test("a reply to an unknown id ends the session", async () => {
  const grant = friendly();
  const server = await serve({
    onRequest: (request) => (server.requests.length === 1 ? request.peer.reply("R", 99n) : grant(request)),
  });
  const broker = connect(server.address);
  assert.equal((await broker.acquire("k", TIMES)).token, 1n);
  assert.ok(withdraws(server.requests[1]!, server.requests[0]!));
});

test("too many pending acquires and invalid input are refused before sending", async () => {
  const server = await serve({ onRequest: silent });
  const broker = connect(server.address, { pendingCountMax: 1 });
  await broker.ready(5);
  const pending = broker.acquire("k", { wait: 1, lease: 30 });
  pending.catch(() => undefined);
  await assert.rejects(broker.acquire("k", TIMES), { code: "ClientCapacity" });
  await until(() => server.requests.length === 1, "the first request");
  const bad = [
    broker.acquire("", TIMES),
    broker.acquire("a b", TIMES),
    broker.acquire("k".repeat(129), TIMES),
    broker.acquire("\ud800", TIMES),
    broker.acquire("k", undefined as unknown as AcquireOptions),
    broker.acquire("k", { wait: 256, lease: 30 }),
    broker.acquire("k", { wait: -1, lease: 30 }),
    broker.acquire("k", { wait: 1, lease: 0 }),
    broker.acquire("k", { wait: 1, lease: 251 }),
    broker.acquire("k", { wait: 1, lease: 1.5 }),
    broker.acquire("k", { wait: 1, lease: 30, budget: 30 }),
    broker.acquire("k", { wait: 1, lease: 30, bugdet: 3 } as AcquireOptions),
    broker.acquireSet(
      Array.from({ length: 17 }, (_, index) => `k${index}`),
      TIMES,
    ),
    broker.acquireSet([], TIMES),
    broker.acquireSet([5 as unknown as string], TIMES),
    broker.acquire("k", { ...TIMES, wait: null as unknown as number }),
    broker.acquire("k", { ...TIMES, budget: "1" as unknown as number }),
    broker.acquire("k", { ...TIMES, signal: {} as AbortSignal }),
    broker.acquire("k", { ...TIMES, signal: null as unknown as AbortSignal }),
  ];
  for (const call of bad) await assert.rejects(call, { code: "InvalidInput" });
  assert.equal(server.requests.length, 1);
});

test("the error for a time of the wrong type shows the value", async () => {
  const server = await serve({});
  const broker = connect(server.address);
  const refused = (times: Record<string, unknown>, message: RegExp) =>
    assert.rejects(broker.acquire("k", { ...TIMES, ...times }), { code: "InvalidInput", message });
  await refused({ wait: "5" }, /^wait '5':/);
  await refused({ wait: 5n }, /^wait 5n:/);
  await refused({ lease: [30] }, /^lease \[ 30 \]:/);
  await refused({ lease: Symbol("s") }, /^lease Symbol\(s\):/);
  await refused({ budget: Object.create(null) }, /^budget \[Object: null prototype\] \{\}:/);
  assert.equal(server.requests.length, 0);
});

test("acquireSet refuses a single key", async () => {
  const server = await serve({ onRequest: friendly() });
  const broker = connect(server.address);
  for (const keys of ["xyz", Buffer.from("xyz"), 5, null] as unknown as string[][]) {
    await assert.rejects(broker.acquireSet(keys, TIMES), { code: "InvalidInput", message: /array of keys.*acquire/ });
  }
  assert.equal(server.requests.length, 0);
});

test("errors for invalid broker options name the option", () => {
  const bad: [BrokerOptions, RegExp][] = [
    [{ addresses: "127.0.0.1:" }, /host:port/],
    [{ addresses: "5225" }, /host:port/],
    [{ addresses: "::1" }, /brackets/],
    [{ addresses: "a,b,c" }, /as an array/],
    [{ addresses: "127.0.0.1:1", token: "\n" }, /has 0 bytes/],
    [{ addresses: "127.0.0.1:1", token: "0123456789abcde\n" }, /has 15 bytes/],
    [{ addresses: "127.0.0.1:1", tls: { caFile: "/dev/zero" } }, /\/dev\/zero: it is larger than 4 MiB/],
    [{ addresses: "127.0.0.1:1", tls: { ca: "no PEM" } }, /option ca: it contains no certificate/],
    [{ addresses: "127.0.0.1:1", tls: { ca: "-----BEGIN CERTIFICATE-----\nAAAA" } }, /certificate is damaged/],
    [{ addresses: ["127.0.0.1:1", "127.0.0.1:2"] }, /^2 addresses and no fingerprint/],
    [{ addresses: ["127.0.0.1:1", "127.0.0.1:2"], fingerprint: "00".repeat(32) }, /3 or 5/],
    [{ addresses: "127.0.0.1:1", fingerprint: "00" }, /64 hexadecimal/],
    [{ addresses: "10.0.0.1:1" }, /address 10\.0\.0\.1 .*without a token/],
    [{ addresses: "127.0.0.1:1", token: "short" }, /16 to 4096/],
    [{ addresses: "127.0.0.1:1", pendingCountMax: 0 }, /pendingCountMax/],
    ["127.0.0.1:1" as unknown as BrokerOptions, /such as { addresses/],
    [{ addresses: "127.0.0.1:1", tsl: true } as BrokerOptions, /unknown option "tsl": use one of .*tls/],
    [{ addresses: 5225 as unknown as string }, /addresses must be a string/],
    [{ addresses: [5225 as unknown as string] }, /addresses must be a string/],
    [{} as BrokerOptions, /addresses must be a string/],
    [{ addresses: "127.0.0.1:1", fingerprint: 5 as unknown as string }, /fingerprint must be a string/],
    [{ addresses: "127.0.0.1:1", fingerprint: null as unknown as string }, /fingerprint must be a string/],
    [{ addresses: "127.0.0.1:1", token: 5 as unknown as string }, /token must be a string/],
    [{ addresses: "127.0.0.1:1", tls: null as unknown as boolean }, /tls must be true, false or options/],
    [{ addresses: "127.0.0.1:1", tls: { ca: 5 as unknown as string } }, /ca \(PEM\) must be a string/],
    [{ addresses: "127.0.0.1:1", tls: { caFile: 5 as unknown as string } }, /caFile must be a string/],
    [{ addresses: "127.0.0.1:1", tls: { serverName: 5 as unknown as string } }, /serverName must be a string/],
    [{ addresses: "127.0.0.1:1", tls: { cafile: "ca.pem" } as object }, /unknown option "cafile": .*caFile/],
  ];
  for (const [options, message] of bad) assert.throws(() => new Broker(options), { code: "InvalidInput", message });
});

test("inspecting a broker does not show the token", async () => {
  const { inspect } = await import("node:util");
  const broker = connect("127.0.0.1:1", { token: "a-very-secret-token" });
  assert.ok(!inspect(broker, { depth: 9, showHidden: true }).includes("secret"));
});

test("values lose what people add without meaning it", () => {
  const { endpoints, fingerprint, token } = checkedBrokerOptions({
    addresses: [" a.test\t", "[::1]", "c.test:1\n"],
    fingerprint: ` ${"AB".repeat(32)}\n`,
    token: " 0123456789abcdef\n\r\n",
  });
  assert.deepEqual(endpoints, [
    { address: "a.test:5225", host: "a.test", port: 5225 },
    { address: "[::1]:5225", host: "::1", port: 5225 },
    { address: "c.test:1", host: "c.test", port: 1 },
  ]);
  assert.deepEqual([fingerprint, token.bytes.toString()], [Buffer.alloc(32, 0xab), " 0123456789abcdef\n"]);
});

test("control characters of a key are escaped in errors and when a ticket is inspected", async () => {
  const { inspect } = await import("node:util");
  const broker = connect((await serve({ onRequest: friendly() })).address);
  const key = "k\u001b\u007f\u009b\u202e";
  await assert.rejects(broker.acquire(`${key} `, TIMES), { message: /^key "k\\u001b\\u007f\\u009b\\u202e "/ });
  assert.match(inspect(await broker.acquire(key, TIMES)), /'k\\x1B\\x7F\\x9B\\u202e'.*validBefore: \d/s);
});
