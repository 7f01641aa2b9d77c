// Looks up a host, and connects to one of its addresses.

import dns from "node:dns";
import * as net from "node:net";
import { Alarm } from "./clock.js";
import {
  ADDRESS_COUNT_MAX,
  CONNECT_MS,
  KEEPALIVE_MS,
  LOOKUP_MS,
  NEXT_ADDRESS_MS,
} from "./limits.js";
import type { Once } from "./once.js";
import { waitFor } from "./socket.js";

type Found = readonly string[] | Error;

/**
 * The callbacks waiting for each DNS lookup in progress, by host. Node.js can't cancel a lookup and
 * runs only a few at once, so all connection attempts to a host share one lookup, even if an
 * earlier attempt has timed out on it.
 */
const lookups = new Map<string, Set<(found: Found) => void>>();

/** Returns the addresses of a host in the resolver's order. Rejects as soon as `cancel` happens. */
export function lookUp(host: string, cancel: Once): Promise<readonly string[]> {
  if (net.isIP(host) !== 0) return Promise.resolve([host]);

  return new Promise((resolve, reject) => {
    const underWay = lookups.get(host);
    const waiters = underWay ?? new Set();

    const end = (found: Found): void => {
      limit.clear();
      cancel.unwatch(onCancel);
      waiters.delete(end);
      if (found instanceof Error) reject(found);
      else resolve(found);
    };
    const onCancel = (): void => end(new Error("cancelled"));
    const limit = new Alarm(() =>
      end(new Error(`no answer to the lookup of the name ${host} within ${LOOKUP_MS / 1000} s`)),
    );

    limit.set(LOOKUP_MS);
    cancel.watch(onCancel);
    waiters.add(end);
    if (underWay === undefined) startLookup(host, waiters);
  });
}

function startLookup(host: string, waiters: Set<(found: Found) => void>): void {
  const end = (found: Found): void => {
    lookups.delete(host);
    for (const waiter of waiters) waiter(found);
  };
  const fail = (cause: unknown): void =>
    end(new Error(`the lookup of the name ${host} failed: ${String(cause)}`, { cause }));

  lookups.set(host, waiters);
  // The same hints as in `net.connect`.
  const hints = process.platform === "win32" ? 0 : dns.ADDRCONFIG;
  try {
    dns.lookup(host, { all: true, hints }, (error, found) => {
      if (error || found.length === 0) fail(error?.code ?? "it has no address");
      else end(found.slice(0, ADDRESS_COUNT_MAX).map(({ address }) => address));
    });
  } catch (error) {
    fail(error);
  }
}

/**
 * Returns a socket to the first address that connects. Attempts overlap: the next one starts after
 * `NEXT_ADDRESS_MS`, or as soon as one fails. Node's `autoSelectFamily` would abort each attempt
 * when the next starts, and so miss a distant server.
 */
export function connectToAny(
  addresses: readonly string[],
  port: number,
  cancel: Once,
): Promise<net.Socket> {
  return new Promise((resolve, reject) => {
    const untried = [...addresses];
    const connecting = new Set<net.Socket>();
    const reasons: string[] = [];

    const end = (winner?: net.Socket): void => {
      stagger.clear();
      cancel.unwatch(end);
      for (const socket of connecting) if (socket !== winner) socket.destroy();
      connecting.clear();
      if (winner === undefined) reject(new Error(reasons.join(", ")));
      else resolve(winner);
    };

    const tryNext = (): void => {
      const host = untried.shift();
      if (host === undefined) return connecting.size === 0 ? end() : undefined;

      const socket = net.connect({
        host,
        port,
        noDelay: true,
        keepAlive: true,
        keepAliveInitialDelay: KEEPALIVE_MS,
      });
      // Ignore errors here. `waitFor` reports them at the "close" event, which follows every error.
      socket.on("error", () => undefined);

      connecting.add(socket);
      stagger.set(NEXT_ADDRESS_MS);
      waitFor(socket, "connect", CONNECT_MS).then(
        () => end(socket),
        (error: unknown) => {
          if (!connecting.delete(socket)) return;
          reasons.push((error as Error).message);
          tryNext();
        },
      );
    };

    const stagger = new Alarm(tryNext);
    if (cancel.happened) return end();
    cancel.watch(end);
    tryNext();
  });
}
