// Runs real servers with their HTTP listeners, and clients that keep them busy.
"use strict";

const { execFile, execFileSync, spawn } = require("node:child_process");
const { once } = require("node:events");
const { mkdtempSync, rmSync } = require("node:fs");
const { tmpdir } = require("node:os");
const { join } = require("node:path");
const { createInterface } = require("node:readline");
const { setTimeout: sleep } = require("node:timers/promises");
const { promisify } = require("node:util");
const { Broker, TicketingError } = require("../../../../clients/javascript");
const { freePorts } = require("../../../test-servers/node/ports.cjs");

const ROOT = join(__dirname, "../../../..");
const SERVER = join(process.env.PROGRAMS ?? join(ROOT, "target/debug"), "ticketing-server");
/** Longer than any test, so that a stalled machine causes no timeout and no expiry. */
const PATIENT = { wait: 250, lease: 250 };
/** If a release is lost in an election, the line moves again after this time. */
const WORKER_LEASE_SECONDS = 10;
const RETRY_PAUSE_MS = 100;

const startServer = async (settings) => {
  // A killed server leaves its admin socket behind.
  const directory = mkdtempSync(join(tmpdir(), "live-page-"));
  const env = {
    TICKETING_HTTP_LISTEN: "127.0.0.1:0",
    TICKETING_ADMIN_SOCKET: join(directory, "admin"),
    TICKETING_LOG: "error",
    ...settings,
  };
  const child = spawn(SERVER, { env, stdio: ["ignore", "pipe", "inherit"] });
  const ended = once(child, "exit").finally(() => rmSync(directory, { recursive: true }));
  const kill = () => (child.kill("SIGKILL"), ended);
  const [line] = await Promise.race([once(createInterface(child.stdout), "line"), ended]);
  const address = /http=(\S+)/.exec(line)?.[1];
  if (!address) {
    await kill();
    throw new Error(`${SERVER} has started no HTTP listener: ${line}`);
  }
  const run = (...words) => promisify(execFile)(SERVER, words, { env });
  return { url: `http://${address}/`, clientAddress: /listening on (\S+)/.exec(line)[1], kill, run };
};

class Cluster {
  nodes = [];
  #brokers = [];
  #workers = [];
  /** The client releases a ticket that is garbage collected. */
  #tickets = [];
  #options;
  #isStopped = false;

  async start() {
    const addresses = (await freePorts()).map((port) => `127.0.0.1:${port}`);
    const text = execFileSync(SERVER, ["cluster", "new", "--slots", addresses.join()], { encoding: "utf8", env: {} });
    const identity = Object.fromEntries([...text.matchAll(/^(\w+)=(.*)$/gm)].map((match) => match.slice(1)));
    this.#options = { addresses, fingerprint: /fingerprint=(\w+)/.exec(text)[1], token: identity.TICKETING_TOKEN };
    for (const [slot, address] of addresses.entries()) {
      this.nodes.push(await startServer({ ...identity, TICKETING_SLOT: slot, TICKETING_LISTEN: address }));
    }
  }

  #connect(clientName) {
    this.#brokers.push(new Broker({ ...this.#options, clientName }));
    return this.#brokers.at(-1);
  }

  /** Starts a client whose workers take turns with a key until the cluster is stopped. */
  contend(key, workerCount, work, { lease = WORKER_LEASE_SECONDS, clientName } = {}) {
    const broker = this.#connect(clientName);
    const run = async () => {
      while (!this.#isStopped) {
        await broker.withLock(key, { ...PATIENT, lease }, work).catch((error) => {
          if (!(error instanceof TicketingError)) throw error;
          return sleep(RETRY_PAUSE_MS);
        });
      }
    };
    this.#workers.push(...Array.from({ length: workerCount }, run));
  }

  /** Acquires a key and keeps it. Tries again, because an election may interrupt it. */
  async hold(key, { clientName } = {}) {
    const broker = this.#connect(clientName);
    for (;;) {
      try {
        this.#tickets.push(await broker.acquire(key, PATIENT));
        return;
      } catch (error) {
        if (!["NoLeader", "NotConnected", "Indeterminate"].includes(error.code)) throw error;
        await sleep(RETRY_PAUSE_MS);
      }
    }
  }

  async stop() {
    this.#isStopped = true;
    await Promise.all([...this.#brokers.map((broker) => broker.close()), ...this.nodes.map((node) => node.kill())]);
    await Promise.all(this.#workers);
  }
}

module.exports = { Cluster, PATIENT, ROOT, startServer };
