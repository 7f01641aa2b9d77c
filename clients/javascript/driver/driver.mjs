// The conformance driver, which calls the public API. The contract is conformance/DRIVER.md.

import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { Broker, TicketingError } from "ticketing-client";

const brokers = new Map();
const tickets = new Map();
const cancels = new Map();
/** The number of each event, by broker. */
const events = new Map();

const print = (line) => process.stdout.write(`${line}\n`);
const keyOf = (hex) => Buffer.from(hex === "-" ? "" : hex, "hex");
const keysOf = (hexes) => (hexes === "" ? [] : hexes.split(",").map(keyOf));
const find = (map, tag) => map.get(tag) ?? badCommand();

class BadCommand extends Error {}

function badCommand() {
  throw new BadCommand();
}

function open(tag, { url, ...settings }) {
  brokers.set(tag, url === undefined ? new Broker(brokerOptions(tag, settings)) : Broker.fromUrl(url));
  return "ok";
}

function brokerOptions(
  tag,
  { addrs, mode, fingerprint, token, tls, server_name: serverName, pending, name, events: wantsEvents },
) {
  const options = { addresses: addrs.replaceAll("%20", " ").replaceAll("%09", "\t").split(",") };
  if (mode === "cluster") options.fingerprint = fingerprint ?? "";
  else if (mode !== "single") badCommand();
  if (token !== undefined) options.token = Buffer.from(token, "hex");
  if (tls !== undefined && tls !== "off") options.tls = tlsOptions(tls);
  if (serverName !== undefined) options.tls = { ...options.tls, serverName };
  if (pending !== undefined) options.pendingCountMax = Number(pending);
  if (name !== undefined) options.clientName = keyOf(name).toString();
  if (wantsEvents !== undefined) options.listener = countEvents(tag);
  return options;
}

function countEvents(tag) {
  const counts = { connected: 0, disconnected: 0, acquired: 0, acquireFailed: 0, released: 0 };
  events.set(tag, counts);
  const count = (name) => () => {
    counts[name] += 1;
  };
  return Object.fromEntries(Object.keys(counts).map((name) => [name, count(name)]));
}

function tlsOptions(tls) {
  if (tls === "system") return {};
  if (tls === "insecure") return { insecure: true };
  if (tls.startsWith("ca:")) return { caFile: tls.slice("ca:".length) };
  return badCommand();
}

async function acquire(
  tag,
  { broker, key, keys, wait_ms: waitMs, lease, budget_ms: budgetMs, hold_max: holdMax, wait_max_ms: waitMaxMs, drop },
) {
  const cancel = new AbortController();
  cancels.set(tag, cancel);
  const options = { wait: Number(waitMs) / 1000, lease: Number(lease), signal: cancel.signal };
  if (waitMaxMs !== undefined) options.waitMax = Number(waitMaxMs) / 1000;
  if (budgetMs !== undefined) options.budget = Number(budgetMs) / 1000;
  if (holdMax !== undefined) options.holdMax = Number(holdMax);
  const client = find(brokers, broker);
  try {
    if (drop !== undefined) verbs.drop(tag, { ticket: drop });
    const ticket =
      keys === undefined ? await client.acquire(keyOf(key), options) : await client.acquireSet(keysOf(keys), options);
    tickets.set(tag, ticket);
    return `granted token=${ticket.token} remaining_ms=${Math.floor(ticket.remainingMs)}`;
  } finally {
    cancels.delete(tag);
  }
}

async function block(_tag, { broker, key, wait_ms: waitMs, lease, work_ms: workMs, hold_max: holdMax, fail, form }) {
  const client = find(brokers, broker);
  const options = { wait: Number(waitMs) / 1000, lease: Number(lease) };
  if (holdMax !== undefined) options.holdMax = Number(holdMax);
  const failure = new Error("the work failed");
  const work = async () => {
    await sleep(Number(workMs));
    if (fail === "yes") throw failure;
  };

  try {
    if (form === undefined) {
      await client.withLock(keyOf(key), options, work);
    } else if (form === "dispose") {
      await using _ticket = await client.acquire(keyOf(key), options);
      await work();
    } else {
      badCommand();
    }
    return "ok";
  } catch (error) {
    if (error === failure) return "failed";
    if (error.suppressed === failure && error.error.code === "LeaseEnded") return "failed attached";
    throw error;
  }
}

async function pairs(tag, { broker, key, callers, count, shared }) {
  const client = find(brokers, broker);
  let left = Number(count);
  let failed = 0;
  const waits = [];
  const caller = async (index) => {
    const own = Buffer.concat([keyOf(key), Buffer.from(String(shared ? 0 : index))]);
    while (left > 0) {
      left -= 1;
      try {
        const asked = shared && process.hrtime.bigint();
        const ticket = await client.acquire(own, { wait: 5, lease: 30 });
        if (shared) waits.push(process.hrtime.bigint() - asked);
        if ((await ticket.release()) !== "released") failed += 1;
      } catch (error) {
        if (!(error instanceof TicketingError)) throw error;
        failed += 1;
      }
    }
  };
  const begin = process.hrtime.bigint();
  await Promise.all(Array.from({ length: Number(callers) }, (_, index) => caller(index)));
  return `pairs count=${count} failed=${failed} nanoseconds=${process.hrtime.bigint() - begin} waits=${waits.join(",")}`;
}

const verbs = {
  open,
  acquire,
  "acquire-set": acquire,
  pairs,
  block,
  async ready(_tag, { broker, timeout_ms: timeoutMs }) {
    await find(brokers, broker).ready(Number(timeoutMs) / 1000);
    return "ok";
  },
  cancel(_tag, { target }) {
    find(cancels, target).abort();
    return "ok";
  },
  release: (_tag, { ticket }) => find(tickets, ticket).release(),
  remaining: (_tag, { ticket }) => `remaining ms=${Math.floor(find(tickets, ticket).remainingMs)}`,
  async "lease-end"(_tag, { ticket }) {
    const { signal } = find(tickets, ticket);
    if (!signal.aborted) await once(signal, "abort");
    return "ended";
  },
  events(_tag, { broker }) {
    const { connected, disconnected, acquired, acquireFailed, released } = find(events, broker);
    const calls = `acquired=${acquired} acquire_failed=${acquireFailed} released=${released}`;
    return `events connected=${connected} disconnected=${disconnected} ${calls}`;
  },
  drop(_tag, { ticket }) {
    find(tickets, ticket).abandon();
    tickets.delete(ticket);
    return "ok";
  },
  async close(_tag, { broker }) {
    await find(brokers, broker).close();
    return "ok";
  },
};

const known = {
  open: ["url", "addrs", "mode", "fingerprint", "token", "tls", "server_name", "name", "pending", "events", "explain"],
  ready: ["broker", "timeout_ms", "explain"],
  acquire: ["broker", "key", "wait_ms", "wait_max_ms", "lease", "budget_ms", "hold_max", "drop", "explain"],
  "acquire-set": ["broker", "keys", "wait_ms", "wait_max_ms", "lease", "budget_ms", "hold_max", "explain"],
  block: ["broker", "key", "wait_ms", "lease", "work_ms", "hold_max", "fail", "form", "explain"],
  cancel: ["target"],
  release: ["ticket", "explain"],
  "lease-end": ["ticket"],
  remaining: ["ticket"],
  events: ["broker"],
  drop: ["ticket"],
  close: ["broker"],
  pairs: ["broker", "key", "callers", "count", "shared"],
};

async function answer(line) {
  const [verb, tag, ...words] = line.split(" ");
  try {
    const options = Object.fromEntries(
      words.map((word) => [word.slice(0, word.indexOf("=")), word.slice(word.indexOf("=") + 1)]),
    );
    if (!Object.hasOwn(known, verb) || !Object.keys(options).every((name) => known[verb].includes(name))) badCommand();
    print(`${tag} ${await verbs[verb](tag, options)}`);
  } catch (error) {
    if (error instanceof TicketingError) {
      const code = error.code === "Rejected" ? ` ${error.rejectionCode}` : "";
      const message = words.includes("explain=yes") ? ` message=${Buffer.from(error.message).toString("hex")}` : "";
      print(`${tag} error ${error.code}${code}${message}`);
    } else if (error instanceof BadCommand) {
      print(`${tag} error BadCommand`);
    } else {
      throw error;
    }
  }
}

for await (const line of createInterface({ input: process.stdin })) void answer(line);
await Promise.all(Array.from(brokers.values(), (broker) => broker.close()));
