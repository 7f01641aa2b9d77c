// A real server that ends with its test.

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { TestContext } from "node:test";
import { promisify } from "node:util";
import { Broker, type Ticket, type UrlOptions } from "../../src/index.js";

const PROGRAM = process.env.CONFORMANCE_SERVER ?? "ticketing-server";
const START_MS_MAX = 30_000;

export interface Server {
  connect(options?: UrlOptions): Broker;
  /** Stops the process, as a frozen disk would, lets it continue, or kills it. */
  signal(name: "SIGCONT" | "SIGKILL" | "SIGSTOP"): void;
  /** Ends a hold as an operator does. */
  takeAway(ticket: Pick<Ticket, "keys" | "token">): Promise<unknown>;
}

export async function startServer(t: TestContext, allowsLongHolds = true): Promise<Server> {
  const directory = mkdtempSync(join(tmpdir(), "ticketing-"));
  const admin = join(directory, "admin");
  const env = { PATH: process.env.PATH, TICKETING_LISTEN: "127.0.0.1:0", TICKETING_LOG: "error", TICKETING_ADMIN_SOCKET: admin };
  const server = spawn(PROGRAM, { env: allowsLongHolds ? { ...env, TICKETING_LONG_HOLDS: "true" } : env });
  const brokers: Broker[] = [];
  t.after(async () => {
    await Promise.all(brokers.map((broker) => broker.close()));
    server.kill("SIGKILL");
    rmSync(directory, { recursive: true });
  });
  const [line] = (await once(createInterface(server.stdout), "line", { signal: AbortSignal.timeout(START_MS_MAX) })) as [string];
  const addresses = /listening on (\S+)/.exec(line)![1]!;
  return {
    signal: (name) => void server.kill(name),
    connect(options) {
      const broker = new Broker({ addresses, ...options });
      brokers.push(broker);
      return broker;
    },
    takeAway: ({ keys, token }) =>
      promisify(execFile)(PROGRAM, ["release", "--admin-socket", admin, "--token", String(token), keys[0]!]),
  };
}
