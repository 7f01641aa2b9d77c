// Brokers and scripted servers that are closed after each test.

import { afterEach } from "node:test";
import { Broker, type BrokerOptions } from "../../src/index.js";
import { ScriptedServer, until, type Received, type Script } from "./server.js";

const cleanups: (() => Promise<void>)[] = [];

afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) await cleanup();
});

export async function serve(script: Script): Promise<ScriptedServer> {
  const server = await ScriptedServer.start(script);
  cleanups.push(() => server.stop());
  return server;
}

export function connect(addresses: string | string[], options: Omit<BrokerOptions, "addresses"> = {}): Broker {
  const broker = new Broker({ addresses, ...options });
  cleanups.unshift(() => broker.close());
  return broker;
}

export const FINGERPRINT = Buffer.alloc(32, 7);

/** Starts a node for each slot, in this order, and a broker that is connected to all. */
export async function cluster(
  slots: number[],
  script: (slot: number) => Script,
): Promise<{ nodes: ScriptedServer[]; broker: Broker }> {
  const nodes = await Promise.all(
    slots.map((slot) => serve({ mode: "cluster", slot, fingerprint: FINGERPRINT, ...script(slot) })),
  );
  let connected = 0;
  const listener = { connected: () => (connected += 1) };
  const broker = connect(
    nodes.map(({ address }) => address),
    { fingerprint: FINGERPRINT, listener },
  );
  await until(() => connected === new Set(slots).size, "all connections");
  return { nodes, broker };
}

/** Sends `L`. */
export function announce({ peers }: ScriptedServer, slot: number): void {
  peers.at(-1)!.socket.write(Buffer.from([0x4c, 0, 1, slot]));
}

/** Grants every acquire with the next token, and confirms every release. */
export function friendly(): (request: Received) => void {
  let token = 0n;
  return (request) => {
    if (request.op === "A" || request.op === "S") request.peer.grant(request, ++token);
    else request.peer.reply(request.op, request.requestId);
  };
}

/** Answers no acquire, and confirms every release and withdrawal. */
export function silent({ op, peer, requestId }: Received): void {
  if (op === "R") peer.reply("R", requestId);
}

export const TIMES = { wait: 5, lease: 30 };
