// Interfaces for test fakes. A fake can't have the type `Broker` or `Ticket`, because those classes
// have private fields.

import type { Key } from "./keys.js";
import type { ReleaseOutcome } from "./lock.js";
import type { AcquireOptions } from "./options.js";
import type { TicketDomain } from "./ticket.js";

/** The public members of `Ticket`. Implement this interface to fake a ticket in tests. */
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

/** The locking methods of `Broker`. Accept this type in your code so that tests can pass a fake. */
export interface BrokerLike {
  acquire(key: Key, options: AcquireOptions): Promise<TicketLike>;
  acquireSet(keys: Iterable<Key>, options: AcquireOptions): Promise<TicketLike>;
  withLock<T>(
    key: Key,
    options: AcquireOptions,
    work: (ticket: TicketLike) => Promise<T> | T,
  ): Promise<T>;
}
