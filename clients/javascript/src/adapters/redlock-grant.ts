// One grant, which a redlock lock shares with its extensions. It is a plain lease until it needs more time than that.

import type { Broker } from "../broker.js";
import { Alarm, now } from "../clock.js";
import type { TicketingError } from "../errors.js";
import { HOLD_SECONDS_MAX, LEASE_SECONDS_MAX } from "../limits.js";
import type { Ticket } from "../ticket.js";
import { watched, type Ending, type Held, type Logger } from "./held.js";

/** The first renewal is sent when this part of the lease is left, which leaves time for a slow server or a busy event loop. */
const FIRST_RENEWAL_LEASE_FRACTION = 1 / 3;
/** An extension for more leases than this suggests that the program counts on time which the server has not promised. */
const QUIET_EXTENSION_LEASE_COUNT_MAX = 2;

/** Not by Redlock object, because some programs make one for each request. */
const warnedBrokers = new WeakSet<Broker>();

export interface Terms {
  readonly lease: number;
  readonly holdMax: number | undefined;
  /** The least time before the end of the lease at which the first renewal is sent. */
  readonly thresholdMs: number;
  readonly logger: Logger;
  readonly broker: Broker;
}

export class Grant {
  readonly #held: Held;
  readonly #terms: Terms;
  readonly #boundAt: number;
  readonly #onRelease: () => void;
  /** It also keeps the ticket from the garbage collector, because a program may let a lock run out. */
  readonly #expiry = new Alarm(() => void this.release(), false);
  #firstRenewal: Alarm | undefined;
  #endsAt = Infinity;
  #refusal: string | undefined;
  /** Whether the first release began within the duration. Absent until then. */
  #wasReleasedInTime: boolean | undefined;
  #mayRelease = true;

  constructor(ticket: Ticket, terms: Terms, onRelease: () => void) {
    this.#held = watched(ticket, terms.logger, () => this.#refusal);
    this.#terms = terms;
    this.#boundAt = now() + (terms.holdMax ?? HOLD_SECONDS_MAX) * 1000;
    this.#onRelease = onRelease;
  }

  get token(): bigint {
    return this.#held.ticket.token;
  }

  /** Aborts when the lease ends or the hold is lost. */
  get signal(): AbortSignal {
    return this.#held.ticket.signal;
  }

  get remainingMs(): number {
    return this.#isReleased ? 0 : Math.max(0, Math.min(this.#endsAt - now(), this.#held.ticket.remainingMs));
  }

  /** The longest time from now that the bound of a long hold allows. */
  get roomMs(): number {
    return this.#boundAt - now();
  }

  /** Says that the server has refused to renew the lease, and names its setting. */
  get refusal(): string | undefined {
    return this.#refusal;
  }

  /** Keeps the lock for `ms` from now. If the lease is too short for that, it is renewed before its end. */
  keepFor(ms: number): void {
    this.#endsAt = now() + ms;
    if (ms < Infinity) this.#expiry.set(ms);
    this.#firstRenewal?.clear();
    const { remainingMs } = this.#held.ticket;
    const { lease, holdMax, thresholdMs } = this.#terms;
    if (ms <= remainingMs || holdMax !== undefined) return;
    const delayMs = Math.max(0, remainingMs - Math.max(lease * 1000 * FIRST_RENEWAL_LEASE_FRACTION, thresholdMs));
    const dueAt = now() + delayMs;
    // A failure is reported when the lease ends, because the work may still finish before.
    this.#firstRenewal = new Alarm(() => void this.#renew(dueAt), false);
    this.#firstRenewal.setLimit(delayMs);
  }

  /** Like `keepFor`, but renews at once. Returns the error if that fails, and the lock then ends as it would have. */
  async extend(ms: number): Promise<TicketingError | undefined> {
    let error: TicketingError | undefined;
    if (ms > this.#held.ticket.remainingMs) {
      // The program has asked in time, so the lock must not expire while the answer is on its way.
      this.#expiry.clear();
      error = await this.#renew(now());
    }
    if (this.#isReleased) return error;
    if (error === undefined) this.keepFor(ms);
    else this.#expiry.set(this.#endsAt - now());
    if (error?.code === "HoldRefused") this.#held.log(this.#refusal!);
    return error;
  }

  /** Warns once for each broker if an extension by `ms` goes far beyond the lease. */
  warnIfFarBeyondLease(ms: number): void {
    const { lease, broker } = this.#terms;
    if (ms <= lease * 1000 * QUIET_EXTENSION_LEASE_COUNT_MAX || warnedBrokers.has(broker)) return;
    warnedBrokers.add(broker);
    this.#held.log(
      `extend(${ms}) cannot lengthen the lease of ${lease} s, so the lock ends early if blocking work or an outage stops its ` +
        `renewals; acquire it with a duration that covers such a pause, up to ${LEASE_SECONDS_MAX} s`,
    );
  }

  /** After an error, another call tries again. */
  async release(): Promise<Ending> {
    if (!this.#mayRelease) return "lost";
    this.#mayRelease = false;
    this.#wasReleasedInTime ??= now() < this.#endsAt;
    this.#expiry.clear();
    this.#firstRenewal?.clear();
    this.#onRelease();
    const ending = await this.#held.release();
    this.#mayRelease = typeof ending !== "string";
    return this.#wasReleasedInTime ? ending : "lost";
  }

  get #isReleased(): boolean {
    return this.#wasReleasedInTime !== undefined;
  }

  async #renew(dueAt: number): Promise<TicketingError | undefined> {
    try {
      await this.#held.ticket.keepRenewing(HOLD_SECONDS_MAX, dueAt);
      this.#refusal = undefined;
      return undefined;
    } catch (thrown) {
      const error = thrown as TicketingError;
      if (error.code === "HoldRefused") this.#refusal = `the lock cannot outlast its lease, because ${error.message}`;
      return error;
    }
  }
}
