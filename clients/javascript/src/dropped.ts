// Finds locks whose tickets were garbage-collected.

import { quotedKeys } from "./keys.js";
import type { Lease } from "./lease.js";
import { startTimer } from "./timers.js";

/**
 * The delay before new tickets are added to the finalization registry. Registering costs more than
 * an acquire, and most locks are released within this delay.
 */
const REGISTER_MS = 1_000;

export class DroppedTickets {
  readonly #registry: FinalizationRegistry<Lease>;
  /** Tickets that aren't registered yet. This map keeps them from being garbage-collected. */
  readonly #young = new Map<object, Lease>();
  #timer: (() => void) | undefined;

  constructor(release: (lease: Lease) => void) {
    this.#registry = new FinalizationRegistry(release);
  }

  /** Arranges for the lock to be released if its ticket is garbage-collected. */
  watch(ticket: object, lease: Lease): void {
    this.#young.set(ticket, lease);
    this.#timer ??= startTimer(() => this.#registerYoung(), REGISTER_MS, false);
  }

  /** Stops watching the ticket, because its release has begun or `withLock` will release it. */
  unwatch(ticket: object): void {
    if (!this.#young.delete(ticket)) this.#registry.unregister(ticket);
  }

  #registerYoung(): void {
    this.#timer = undefined;
    for (const [ticket, lease] of this.#young) this.#registry.register(ticket, lease, ticket);
    this.#young.clear();
  }
}

/** Tells the program that it may still be working under a lock that is being released. */
export function warnIfHeld({ lock, remainingMs }: Lease): void {
  if (remainingMs === 0) return;

  const keys = quotedKeys(lock.keys).join(", ");
  const remedy = "keep the ticket while the work runs and then call release(), or use withLock()";
  process.emitWarning(
    `the ticket for ${keys} was garbage-collected, so its lock is released; ${remedy}`,
    {
      type: "TicketingWarning",
      code: "TICKETING_TICKET_COLLECTED",
    },
  );
}
