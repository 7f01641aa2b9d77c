// Chooses a session for each request. It stays with one connection for as long as it can, so that
// calls keep their order.

import { Connection } from "./connection.js";
import { NotConnectedError, unauthorized, type TicketingError } from "./errors.js";
import { NO_CALL, tell } from "./events.js";
import type { Expected } from "./handshake.js";
import { tlsConnectionOptions, type BrokerConfig, type Endpoint } from "./options.js";
import type { VoterCount } from "./protocol.js";
import { EnqueueClock } from "./queue-position.js";
import type { Session, SessionOwner } from "./session.js";
import { Slots } from "./slots.js";

/**
 * How many connections a broker opens to a single server. If one breaks, requests use the other.
 */
const SINGLE_CONNECTION_COUNT = 2;

const NONE: ReadonlySet<Session> = new Set();

/** A call that can wait for a usable connection. */
export interface Caller {
  /**
   * The call's sequence number from {@link Router.nextTurn}. Waiting calls resume in this order.
   */
  readonly turn: number;
  attempt(): void;
}

export class Router implements SessionOwner {
  /** Whether the connections are closed for good. */
  closed = false;
  /** Whether the last completed handshake was refused. */
  refused = false;
  readonly enqueueClock = new EnqueueClock();
  readonly voterCount: VoterCount;
  readonly clientName: string | undefined;

  readonly #connections: Connection[] = [];
  readonly #slots = new Slots(this.#connections);
  readonly #watchers = new Set<() => void>();
  readonly #waiting = new Set<Caller>();
  #turnCount = 0;
  #leaderSlot: number | undefined;
  /**
   * The leader's slot according to the latest redirect or announcement. Unlike `#leaderSlot`, it
   * isn't cleared when the connection to that node fails.
   */
  #namedSlot: number | undefined;
  /** The index of the connection to try first, unless the leader is known and connected. */
  #current = 0;

  constructor(config: BrokerConfig) {
    const { fingerprint, endpoints } = config;
    const voterCount = (fingerprint === undefined ? 0 : endpoints.length) as VoterCount;
    this.voterCount = voterCount;
    this.clientName = config.clientName;

    const expected: Expected =
      fingerprint === undefined ? { mode: "single" } : { mode: "cluster", voterCount, fingerprint };
    const targets =
      voterCount === 0
        ? Array.from({ length: SINGLE_CONNECTION_COUNT }, () => endpoints[0]!)
        : endpoints;
    for (const endpoint of targets) this.#connections.push(this.#open(config, endpoint, expected));
  }

  /**
   * Returns a usable session, or `undefined` if there is none. A session in `avoided` is only
   * returned if no other is usable.
   */
  choose(avoided = NONE): Session | undefined {
    const connections = this.#connections;
    const leader = this.#slots.owner(this.#leaderSlot);
    if (leader?.session !== undefined) this.#current = connections.indexOf(leader);

    let fallback: Session | undefined;
    for (let step = 0, start = this.#current; step < connections.length; step++) {
      const position = (start + step) % connections.length;
      const { session } = connections[position]!;
      if (session === undefined) continue;

      const isAvoided = avoided.has(session);
      if (isAvoided && fallback !== undefined) continue;
      this.#current = position;
      if (!isAvoided) return session;
      fallback = session;
    }

    return fallback;
  }

  nextTurn(): number {
    return ++this.#turnCount;
  }

  /** Calls `caller.attempt()` once, when a connection becomes usable or the router closes. */
  wait(caller: Caller): void {
    this.#waiting.add(caller);
  }

  stopWaiting(caller: Caller): void {
    if (this.#waiting.size > 0) this.#waiting.delete(caller);
  }

  get anyUsable(): boolean {
    return this.#connections.some(({ session }) => session !== undefined);
  }

  /** Returns the error of a call that found no usable connection. */
  unreachable(): TicketingError {
    if (this.refused) return unauthorized(this.#connections[0]!.refusal);

    const troubles = new Set(
      this.#connections.map(({ address, trouble }) =>
        trouble.includes(address) ? trouble : `${address}: ${trouble}`,
      ),
    );
    return new NotConnectedError(`no server could be reached: ${[...troubles].join("; ")}`);
  }

  /**
   * Returns the error for a call that was redirected to this slot, or `undefined` if that node is
   * connected.
   */
  leaderUnreachable(slot: number): TicketingError | undefined {
    const reason = this.#slots.whyUnreachable(slot);
    return reason === undefined ? undefined : new NotConnectedError(reason);
  }

  /** Returns an error if the broker isn't connected to any server, or to the last known leader. */
  obstacle(): TicketingError | undefined {
    if (!this.anyUsable) return this.unreachable();
    return this.#namedSlot === undefined ? undefined : this.leaderUnreachable(this.#namedSlot);
  }

  /**
   * Calls `watcher` whenever a connection becomes usable. Returns a function that removes the
   * watcher.
   */
  watch(watcher: () => void): () => void {
    this.#watchers.add(watcher);
    return () => this.#watchers.delete(watcher);
  }

  async close(): Promise<void> {
    this.closed = true;
    this.#resumeWaiting();
    await Promise.all(this.#connections.map((connection) => connection.close()));
  }

  leaderAnnounced(by: Session, slot: number | undefined): void {
    this.#follow(slot);
    if (this.#slots.owner(slot)?.session !== by) return;
    for (const { session } of this.#connections) if (session !== by) session?.suspectIfAsked();
  }

  moved(by: Session, slot: number | undefined): void {
    this.notServing(by);
    this.#follow(slot);
  }

  notServing(by: Session): void {
    this.#leave(this.#connections.find(({ session }) => session === by));
  }

  wentSilent(since: number): void {
    for (const { session } of this.#connections) session?.closeWithSilentOne(since);
  }

  #follow(slot: number | undefined): void {
    this.#leaderSlot = slot;
    this.#namedSlot = slot;
    if (slot !== undefined) this.#slots.hurry(slot);
  }

  /** Stops preferring this connection, so that requests move on to the next one. */
  #leave(connection: Connection | undefined): void {
    if (this.#slots.owner(this.#leaderSlot) === connection) this.#leaderSlot = undefined;
    if (this.#connections[this.#current] === connection) {
      this.#current = (this.#current + 1) % this.#connections.length;
    }
  }

  #resumeWaiting(): void {
    const callers = [...this.#waiting].sort((left, right) => left.turn - right.turn);
    this.#waiting.clear();
    for (const caller of callers) caller.attempt();
  }

  #open(config: BrokerConfig, endpoint: Endpoint, expected: Expected): Connection {
    const { address } = endpoint;
    const { listener } = config;
    return new Connection({
      endpoint,
      isDefaultAddress: config.isDefaultAddress,
      expected,
      owner: this,
      token: config.token,
      tls: config.tls === undefined ? undefined : tlsConnectionOptions(config.tls, endpoint.host),
      onSlot: (connection, slot) => this.#slots.claim(connection, slot),
      onConnected: () => {
        this.#resumeWaiting();
        for (const watcher of this.#watchers) watcher();
        if (listener !== undefined) void tell(() => listener.connected?.({ address }), NO_CALL);
      },
      onDisconnected: (connection, reason) => {
        this.#leave(connection);
        if (listener !== undefined) {
          void tell(() => listener.disconnected?.({ address, reason }), NO_CALL);
        }
      },
      onVerdict: (refused) => {
        this.refused = refused;
      },
    });
  }
}
