// A lock as redlock hands it out: it ends after its duration, unless it is extended.

import type { Broker } from "../broker.js";
import { Alarm, now } from "../clock.js";
import { InvalidInputError } from "../errors.js";
import type { Held } from "./held.js";
import { attemptsOf, ExecutionError, type ExecutionResult, type ExecutionStats } from "./redlock-errors.js";

export const EXTENSION_REMEDY = "to keep a lock for longer, give the setting holdMax and set TICKETING_LONG_HOLDS on the server";

export function checkDuration(duration: number): void {
  // Programs may compare the text with that of redlock.
  if (!Number.isInteger(duration)) throw new InvalidInputError("Duration must be an integer value in milliseconds.");
  if (duration < 1) throw new InvalidInputError(`duration ${duration}: it must be at least 1 (milliseconds)`);
}

/** One grant, which a lock shares with its extensions. */
export class Grant {
  readonly #held: Held;
  readonly #boundAt: number;
  /** It also keeps the ticket from the garbage collector, because a program may let a lock run out. */
  readonly #expiry = new Alarm(() => void this.release(), false);
  #endsAt = Infinity;
  #isReleased = false;

  constructor(
    readonly broker: Broker,
    held: Held,
    holdMaxSeconds: number | undefined,
  ) {
    this.#held = held;
    this.#boundAt = now() + (holdMaxSeconds === undefined ? held.ticket.remainingMs : holdMaxSeconds * 1000);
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

  /** The longest time from now that the lease or the hold allows. */
  get roomMs(): number {
    return this.#boundAt - now();
  }

  endAfter(ms: number): void {
    this.#endsAt = now() + ms;
    this.#expiry.set(ms);
  }

  /** Returns whether the lock was held until then. */
  async release(): Promise<boolean> {
    if (this.#isReleased) return false;
    const isInTime = now() < this.#endsAt;
    this.#isReleased = true;
    this.#expiry.clear();
    return (await this.#held.release()) && isInTime;
  }
}

export class Lock {
  readonly resources: string[];
  /** The fencing token. */
  readonly token: bigint;
  /** The token as text. */
  readonly value: string;
  readonly attempts: readonly Promise<ExecutionStats>[];
  readonly #grant: Grant;
  #isReplaced = false;

  /** @internal */
  constructor(grant: Grant, resources: string[]) {
    this.resources = resources;
    this.#grant = grant;
    this.token = grant.token;
    this.value = String(grant.token);
    this.attempts = attemptsOf(grant.broker);
  }

  /**
   * Until when the lock can be relied on, by `Date.now()`; 0 once it has ended or was extended. That of a long hold lies at most
   * one lease ahead, so read it again instead of keeping it.
   */
  get expiration(): number {
    const left = this.#isReplaced ? 0 : this.#grant.remainingMs;
    return left === 0 ? 0 : Date.now() + Math.floor(left);
  }

  /** @throws ExecutionError if the lock had ended, or the release is not confirmed. */
  async release(): Promise<ExecutionResult> {
    const start = Date.now();
    if (await this.#grant.release()) return { attempts: this.attempts, start };
    throw new ExecutionError(`the lock on ${JSON.stringify(this.resources)} had ended, or its release was not confirmed`, []);
  }

  /**
   * Returns a lock that ends `duration` milliseconds from now, and replaces this one.
   *
   * @throws ExecutionError if the lock has ended; InvalidInputError if neither its lease nor `holdMax` allows that time.
   */
  // eslint-disable-next-line @typescript-eslint/require-await -- A fault is a rejection.
  async extend(duration: number): Promise<Lock> {
    checkDuration(duration);
    if (this.expiration === 0) throw new ExecutionError(`the lock on ${JSON.stringify(this.resources)} has ended`, []);
    const { roomMs } = this.#grant;
    if (duration > roomMs) {
      throw new InvalidInputError(
        `extend(${duration}): the lock ends in ${Math.floor(roomMs)} ms at the latest; ${EXTENSION_REMEDY}`,
      );
    }
    this.#isReplaced = true;
    this.#grant.endAfter(duration);
    return new Lock(this.#grant, this.resources);
  }
}
