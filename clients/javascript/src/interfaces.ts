// The types for code that a test runs without a server. The classes have private fields, so only they are of their own types.

import type { Key } from "./keys.js";
import type { ReleaseOutcome } from "./lock.js";
import type { AcquireOptions } from "./options.js";
import type { TicketDomain } from "./ticket.js";

/** The members of a `Ticket`, which a fake can have too. */
export interface TicketLike extends AsyncDisposable {
  readonly keys: readonly string[];
  readonly token: bigint;
  readonly domain: TicketDomain;
  readonly validBefore: number;
  readonly remainingMs: number;
  readonly signal: AbortSignal;
  release(): Promise<ReleaseOutcome>;
  abandon(): void;
}

/** The methods of a `Broker` that take locks, which a fake can have too. */
export interface BrokerLike {
  acquire(key: Key, options: AcquireOptions): Promise<TicketLike>;
  acquireSet(keys: Iterable<Key>, options: AcquireOptions): Promise<TicketLike>;
  withLock<T>(key: Key, options: AcquireOptions, work: (ticket: TicketLike) => Promise<T> | T): Promise<T>;
}
