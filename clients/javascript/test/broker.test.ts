// Tests of the client against a scripted server.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type AcquireOptions, Broker, type BrokerOptions } from "../src/index.js";
import { checkedBrokerOptions } from "../src/options.js";
import { cluster, connect, FINGERPRINT, friendly, serve, silent, TIMES } from "./support/broker.js";
import { until, withdraws } from "./support/server.js";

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

test("a cluster's ticket has the fingerprint in its domain", async () => {
  const { broker } = await cluster([0, 1, 2], () => ({ onRequest: friendly() }));
  const ticket = await broker.acquire("k", TIMES);
  assert.deepEqual(ticket.domain, { mode: "cluster", fingerprint: FINGERPRINT.toString("hex") });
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

test("a deadline that coincides with the grant loses no ticket", async () => {
  const server = await serve({ onRequest: silent });
  const lateDeadline = new AbortController();
  const broker = connect(server.address, { listener: { acquired: () => lateDeadline.abort() } });
  const hasReleased = (token: bigint): boolean => server.requests.some((one) => one.op === "R" && one.token === token);
  await broker.ready(5);

  // The deadline wins, and the grant crosses the withdrawal.
  await assert.rejects(broker.acquire("k", { ...TIMES, signal: AbortSignal.timeout(200) }), { code: "Cancelled" });
  await until(() => server.requests.length === 2, "the request and its withdrawal arrive");
  server.peers[0]!.grant(server.requests[0]!, 1001n);
  await until(() => hasReleased(1001n), "the grant is released");

  // The grant wins, and the deadline passes before the caller resumes.
  const acquire = broker.acquire("k", { ...TIMES, signal: lateDeadline.signal });
  await until(() => server.requests.length === 4, "the second request arrives");
  server.peers[0]!.grant(server.requests[3]!, 1002n);
  const ticket = await acquire;
  await broker.close();
  assert.ok(lateDeadline.signal.aborted);
  assert.equal(ticket.token, 1002n);
  assert.ok(!hasReleased(1002n));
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
