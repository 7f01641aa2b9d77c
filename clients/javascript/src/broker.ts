// The broker, which owns the connections.

// The types of mocks and wrappers are inferred from the last overload of a method, and those may rely on `wait`.
/* eslint-disable @typescript-eslint/unified-signatures */

import { Acquire, type AcquireCall, type AcquireContext } from "./acquire.js";
import { now, pause } from "./clock.js";
import { ClientCapacityError, ClosedError, LeaseEndedError, TicketingError, traced } from "./errors.js";
import { tell, type BrokerListener } from "./events.js";
import { checkedKey, checkedKeySet, keyText, type Key } from "./keys.js";
import type { Lease } from "./lease.js";
import { RELEASE_WINDOW_MS } from "./limits.js";
import { Once } from "./once.js";
import {
  checkedBrokerOptions,
  checkedTimes,
  TURN_MS,
  type AdapterOptions,
  type AcquireOptions,
  type BrokerOptions,
  type LongWaitOptions,
  type UrlOptions,
} from "./options.js";
import { PendingCalls } from "./pending.js";
import { Releaser } from "./releaser.js";
import { Router } from "./router.js";
import { brokerOptions, targetOfEnvironment, targetOfUrl } from "./target.js";
import { checkTimeLeft, Ticket, type TicketDomain } from "./ticket.js";

/**
 * A client of one lock server or one cluster. It connects in the background and reconnects until it is closed, so it
 * survives a restart of the server. Share one broker in the whole process, and close it before the process ends.
 */
export class Broker {
  readonly #router: Router;
  readonly #releaser: Releaser;
  readonly #acquires: AcquireContext;
  readonly #domain: TicketDomain;
  readonly #listener: BrokerListener | undefined;
  readonly #closing = new Once();
  #closed: Promise<void> | undefined;

  /**
   * Creates a broker, which connects in the background.
   *
   * @throws InvalidInputError if an option is invalid.
   */
  constructor(options: BrokerOptions) {
    const config = checkedBrokerOptions(options);
    this.#router = new Router(config);
    this.#releaser = new Releaser(this.#router, config.listener);
    const pending = new PendingCalls(config.pendingCountMax);
    this.#acquires = { broker: this, router: this.#router, releaser: this.#releaser, pending };
    this.#listener = config.listener;
    this.#domain =
      config.fingerprint === undefined
        ? { mode: "single" }
        : { mode: "cluster", fingerprint: config.fingerprint.toString("hex") };
  }

  /**
   * Creates a broker for `ticketing://[TOKEN@]HOST[:PORT][,…][?fingerprint=HEX&token_file=PATH]`. `ticketings://` uses TLS, and
   * also takes `ca=PATH` and `server_name=NAME`.
   *
   * @throws InvalidInputError if the URL, a file that it names, or an option is invalid.
   */
  static fromUrl(url: string, options: UrlOptions = {}): Broker {
    return new Broker(brokerOptions(targetOfUrl(url), options));
  }

  /**
   * Creates a broker for `TICKETING_URL` and the other variables of the command line, such as `TICKETING_TOKEN_FILE`. Without
   * any, the address is 127.0.0.1:5225.
   *
   * @throws As {@link Broker.fromUrl}, and if a variable is empty or contradicts the URL.
   */
  static fromEnv(options: UrlOptions = {}): Broker {
    return new Broker(brokerOptions(targetOfEnvironment(process.env), options));
  }

  /**
   * Waits until a connection is usable. An acquire does this by itself.
   *
   * @throws UnauthorizedError or NotConnectedError if none is usable after `timeoutSeconds`; ClosedError if the broker
   * is closed.
   */
  async ready(timeoutSeconds: number): Promise<void> {
    const done = new Once();
    const check = (): void => {
      if (this.#router.anyUsable || this.#closing.happened) done.happen();
    };
    const unwatch = this.#router.watch(check);
    this.#closing.watch(check);
    check();
    await pause(timeoutSeconds * 1000, done);
    this.#closing.unwatch(check);
    unwatch();
    if (this.#closing.happened) throw new ClosedError();
    if (!this.#router.anyUsable) throw this.#router.unreachable();
  }

  /**
   * Acquires the lock on one key. Requests for a key are granted in the order they arrive, and calls on one broker arrive
   * in the order they were made. Locks are not re-entrant.
   *
   * @throws A {@link TicketingError} that says whether the lock is held.
   */
  acquire(key: Key, options: AcquireOptions | LongWaitOptions): Promise<Ticket>;
  acquire(key: Key, options: AcquireOptions): Promise<Ticket>;
  async acquire(key: Key, options: AcquireOptions | LongWaitOptions): Promise<Ticket> {
    const ticket = await this.#acquire([checkedKey(key)], options);
    checkTimeLeft(ticket, options.budget);
    return ticket;
  }

  /**
   * Acquires the locks on 1 to 16 keys under one token: all or none. The order does not matter, and duplicates are ignored.
   * Take all keys as one set: a caller that holds one key and asks for another can deadlock with a waiting set.
   *
   * @throws As {@link Broker.acquire}.
   */
  acquireSet(keys: Iterable<Key>, options: AcquireOptions | LongWaitOptions): Promise<Ticket>;
  acquireSet(keys: Iterable<Key>, options: AcquireOptions): Promise<Ticket>;
  async acquireSet(keys: Iterable<Key>, options: AcquireOptions | LongWaitOptions): Promise<Ticket> {
    const ticket = await this.#acquire(checkedKeySet(keys), options);
    checkTimeLeft(ticket, options.budget);
    return ticket;
  }

  /**
   * Runs `work` while holding the lock on one key, then releases the lock. `ticket.signal` tells the work that the lease has
   * ended. It does not throw if the release is not confirmed, because the lock ends with its lease.
   *
   * @throws As {@link Broker.acquire}; what `work` throws; LeaseEndedError if `work` returned after the end of the lease
   * and had not released the lock before.
   */
  withLock<T>(key: Key, options: AcquireOptions | LongWaitOptions, work: (ticket: Ticket) => Promise<T> | T): Promise<T>;
  withLock<T>(key: Key, options: AcquireOptions, work: (ticket: Ticket) => Promise<T> | T): Promise<T>;
  async withLock<T>(key: Key, options: AcquireOptions | LongWaitOptions, work: (ticket: Ticket) => Promise<T> | T): Promise<T> {
    const ticket = await this.acquire(key, options);
    checkTimeLeft(ticket, options.budget);
    try {
      const result = await work(ticket);
      if (ticket.outlived) throw new LeaseEndedError();
      return result;
    } finally {
      await ticket.release().catch(() => undefined);
    }
  }

  /**
   * Closes the broker: refuses new acquires, withdraws pending ones, waits up to 5 s until no release is pending, and closes
   * the connections. Locks can still be released in the meantime. Those that are held afterwards end with their lease. It
   * can be called more than once.
   *
   * Call it before `process.exit()` too. Otherwise releases that have just begun may be lost.
   *
   * Pending acquires fail at once: with IndeterminateError if the request may have been sent, otherwise with ClosedError.
   */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async #acquire(keys: readonly Buffer[], options: AdapterOptions): Promise<Ticket> {
    const times = checkedTimes(options);
    const turnMs = options[TURN_MS];
    const call: AcquireCall = { keys, times, signal: options.signal, begin: now(), needsAnswer: turnMs !== undefined };
    const result = this.#refusal(turnMs) ?? (await this.#run(call, turnMs));
    if (this.#listener !== undefined) this.#report(this.#listener, call, result);
    if (result instanceof TicketingError) throw traced(result);
    return new Ticket(this.#releaser, result, this.#domain);
  }

  /** Returns the error of a call that cannot begin. */
  #refusal(turnMs: number | undefined): TicketingError | undefined {
    if (this.#closing.happened) return new ClosedError();
    return this.#acquires.pending.isFull && turnMs === undefined ? new ClientCapacityError() : undefined;
  }

  #run(call: AcquireCall, turnMs = 0): Promise<Lease | TicketingError> {
    const { pending } = this.#acquires;
    return new Promise((resolve) => {
      if (!pending.isFull) return new Acquire(this.#acquires, call, resolve).start();
      pending.waitForTurn(turnMs, (refusal) => {
        if (refusal === undefined) new Acquire(this.#acquires, delayedUntilNow(call), resolve).start();
        else resolve(refusal);
      });
    });
  }

  #report(listener: BrokerListener, call: AcquireCall, result: Lease | TicketingError): void {
    const event = { keys: call.keys.map(keyText), waitMs: now() - call.begin };
    if (result instanceof TicketingError) void tell(() => listener.acquireFailed?.({ ...event, error: result }));
    else void tell(() => listener.acquired?.(event));
  }

  async #close(): Promise<void> {
    this.#closing.happen();
    this.#acquires.pending.close();
    this.#releaser.stopHolds();
    await this.#releaser.drained(RELEASE_WINDOW_MS);
    await this.#router.close();
    this.#releaser.stopBackgroundRetries();
    // Without connections, the remaining work ends.
    await this.#releaser.drained(RELEASE_WINDOW_MS);
  }
}

/** Returns the call with the rest of its wait. If nothing is left, it still gets one immediate try. */
function delayedUntilNow(call: AcquireCall): AcquireCall {
  const begin = now();
  const waitSeconds = Math.max(0, Math.ceil(call.times.waitSeconds - (begin - call.begin) / 1000));
  return { ...call, begin, times: { ...call.times, waitSeconds } };
}

/** Supports `await using broker = new Broker(...)`, from Node.js 18.18. */
export interface Broker extends AsyncDisposable {}

if (typeof Symbol.asyncDispose === "symbol") {
  Object.defineProperty(Broker.prototype, Symbol.asyncDispose, {
    configurable: true,
    writable: true,
    value(this: Broker): Promise<void> {
      return this.close();
    },
  });
}
