// The connection to one address. It reconnects until it is closed.

import type * as net from "node:net";
import * as tls from "node:tls";
import { whyUntrusted } from "./authorities.js";
import { Alarm, now, pause } from "./clock.js";
import { connectToAny, lookUp } from "./dial.js";
import { NO_CALL } from "./events.js";
import {
  checkVerdict,
  HELLO_SIZE,
  NONCE_OFFSET,
  ProofRefused,
  proofFor,
  SLOT_OFFSET,
  whyRefused,
  type Expected,
} from "./handshake.js";
import {
  BACKOFF_MS_MAX,
  BACKOFF_MS_MIN,
  HANDSHAKE_MS,
  LONG_SESSION_MS,
  PROMPT_CLOSE_MS,
} from "./limits.js";
import { Once } from "./once.js";
import type { Endpoint } from "./options.js";
import { ProtocolError } from "./protocol.js";
import { Session, type SessionOwner } from "./session.js";
import { readExactly, waitFor } from "./socket.js";
import type { ClientToken } from "./token-file.js";

const NO_HELLO =
  "the server accepted the connection but sent nothing; use ticketings:// if the server has TLS, " +
  "or else check the port, and any proxy or service mesh that waits for the client's first byte; " +
  "if this address is a proxy, the server behind it may be down";
const STILL_CONNECTING =
  "the wait ended while the connection was still being made, so wait longer if the server is far away";
const GENERAL_ADVICE = "; check the address, the server and the TLS settings";
const NO_VERDICT =
  "handshake: the server closed the connection without a result; it has reached its connection limit or is stopping: check its log";

export interface ConnectionConfig {
  readonly endpoint: Endpoint;
  /** Whether the endpoint is the default, because the environment has no address. */
  readonly isDefaultAddress: boolean;
  readonly expected: Expected;
  readonly owner: SessionOwner;
  readonly token: ClientToken;
  readonly tls: tls.ConnectionOptions | undefined;
  /** Called when a cluster node's hello reveals its slot. Throws to reject the connection. */
  readonly onSlot: (connection: Connection, slot: number) => void;
  /** Called when a session has begun. */
  readonly onConnected: () => void;
  /** Called when a session ends or a connection attempt fails. */
  readonly onDisconnected: (connection: Connection, reason: string) => void;
  /** Called with the result of a handshake. The refusal of a replaced token doesn't count. */
  readonly onVerdict: (refused: boolean) => void;
}

export class Connection {
  /**
   * The current session. It is only set while the connection is usable: the handshake is done and
   * the socket is open.
   */
  session: Session | undefined;

  readonly #config: ConnectionConfig;
  readonly #closing = new Once();
  /** Fires to cut the current back-off pause short. */
  #backOffEnd = new Once();
  #socket: net.Socket | undefined;
  #lookingUp = false;
  #lastFailure: string | undefined;
  /** Whether `#lastFailure` has a specific cause, which the next attempt will probably meet too. */
  #isFailureSpecific = false;
  readonly #finished: Promise<void>;

  constructor(config: ConnectionConfig) {
    this.#config = config;
    // The loop outlives the web request that may have created the broker, so keep its reconnects
    // out of that request's trace.
    this.#finished = NO_CALL.runInAsyncScope(() => this.#run());
  }

  get address(): string {
    return this.#config.endpoint.address;
  }

  /** Why the connection is not usable. */
  get trouble(): string {
    if (this.#lookingUp) {
      const before = this.#lastFailure === undefined ? "" : ` (before: ${this.#lastFailure})`;
      return `the name ${this.#config.endpoint.host} is still being looked up${before}`;
    }

    if (this.#lastFailure === undefined) {
      return `${this.#awaitsFirstByte ? NO_HELLO : "no answer yet"}; ${STILL_CONNECTING}`;
    }

    // A frozen server accepts connections too, and only the last failure shows that it once worked.
    return this.#awaitsFirstByte && !this.#isFailureSpecific
      ? `${NO_HELLO} (before: ${this.#lastFailure.replace(GENERAL_ADVICE, "")})`
      : this.#lastFailure;
  }

  /** The message for a server that refuses this connection's proof. */
  get refusal(): string {
    return whyRefused(this.address, this.#config.expected, this.#config.token.bytes);
  }

  get #awaitsFirstByte(): boolean {
    return (
      this.#config.tls === undefined &&
      this.#socket?.destroyed === false &&
      this.#socket.bytesRead === 0
    );
  }

  /** Cuts the back-off pause short. Used when this connection may lead to the new leader. */
  endBackOff(): void {
    this.#backOffEnd.happen();
  }

  /** Closes the connection for good. */
  async close(): Promise<void> {
    this.#closing.happen();
    this.endBackOff();
    this.#socket?.destroy();
    await this.#finished;
  }

  async #run(): Promise<void> {
    let backOff = BACKOFF_MS_MIN;
    for (;;) {
      const usableMs = await this.#runSession();
      if (this.#closing.happened) return;

      if (usableMs >= LONG_SESSION_MS) backOff = BACKOFF_MS_MIN;
      await this.#pause(backOff);
      if (this.#closing.happened) return;
      backOff = Math.min(backOff * 2, BACKOFF_MS_MAX);
    }
  }

  /**
   * Waits before the next attempt to connect. The delay is random, so that clients don't all
   * reconnect at once.
   */
  async #pause(backOff: number): Promise<void> {
    this.#backOffEnd = new Once();
    const ms = backOff * (0.5 + Math.random() / 2);
    await pause(Math.min(ms, BACKOFF_MS_MIN), this.#closing);
    if (ms > BACKOFF_MS_MIN) await pause(ms - BACKOFF_MS_MIN, this.#backOffEnd);
  }

  /**
   * Connects, and serves requests until the connection ends. Returns how many milliseconds it was
   * usable, or `-Infinity` if it never was.
   */
  async #runSession(): Promise<number> {
    const token = this.#config.token.bytes;
    let usableSince = Infinity;
    try {
      const { socket, hello } = await this.#performHandshake(await this.#connect(), token);
      usableSince = now();
      await this.#serve(socket, hello);
    } catch (error) {
      this.#socket?.destroy();
      if (error instanceof ProofRefused) await this.#onRefused(token);

      const { session } = this;
      this.session = undefined;
      this.#lastFailure = this.#closing.happened ? "the broker was closed" : this.#describe(error);
      this.#isFailureSpecific = error instanceof ProtocolError;
      this.#config.onDisconnected(this, this.#lastFailure);
      session?.end();
    }

    return now() - usableSince;
  }

  /** Looks for another token, and reports the refusal if there is none. */
  async #onRefused(refused: Buffer): Promise<void> {
    const { token, onVerdict } = this.#config;

    // A file system that hangs must not delay `close`, or the next attempt for ever.
    const done = new Once();
    const stop = (): void => done.happen();
    this.#closing.watch(stop);
    void token.replace(refused).then(stop);
    await pause(HANDSHAKE_MS, done);
    this.#closing.unwatch(stop);

    onVerdict(token.bytes.equals(refused));
  }

  async #connect(): Promise<net.Socket> {
    const { host, port } = this.#config.endpoint;
    this.#lookingUp = true;
    const addresses = await lookUp(host, this.#closing).finally(() => (this.#lookingUp = false));

    const socket = await connectToAny(addresses, port, this.#closing);
    this.#setSocket(socket);
    return socket;
  }

  /** Sets the socket that `close` destroys. */
  #setSocket(socket: net.Socket): void {
    this.#socket = socket;
    // Ignore errors here. They are handled at the "close" event, which follows every error.
    socket.on("error", () => undefined);
    if (this.#closing.happened) socket.destroy();
  }

  /** Returns the socket to use, and the server's hello. */
  async #performHandshake(
    plain: net.Socket,
    token: Buffer,
  ): Promise<{ socket: net.Socket; hello: Buffer }> {
    const began = now();
    let isLate = false;
    const limit = new Alarm(() => {
      isLate = true;
      this.#socket?.destroy(new Error(`no handshake within ${HANDSHAKE_MS / 1000} s`));
    });
    limit.set(HANDSHAKE_MS);

    try {
      let socket = plain;
      if (this.#config.tls !== undefined) {
        const hasCa = this.#config.tls.ca !== undefined;
        const secured = tls.connect({ ...this.#config.tls, socket: plain });
        this.#setSocket(secured);
        await waitFor(secured, "secureConnect", HANDSHAKE_MS).catch((error: unknown) => {
          throw secured.authorizationError
            ? new ProtocolError(whyUntrusted(error as Error, hasCa))
            : error;
        });
        socket = secured;
      }

      const hello = await readExactly(socket, HELLO_SIZE).catch((error: unknown) => {
        // A TLS server gives up on a silent client before this client's own time limit.
        const isSilent = socket === plain && plain.bytesRead === 0;
        throw isSilent && now() - began >= PROMPT_CLOSE_MS ? new ProtocolError(NO_HELLO) : error;
      });
      const proof = proofFor(hello, this.#config.expected, token);
      this.#claimSlot(hello);
      socket.write(proof);

      const verdict = await readExactly(socket, 1).catch((error: unknown) => {
        throw isLate ? error : new ProtocolError(NO_VERDICT);
      });
      checkVerdict(verdict[0]!);
      return { socket, hello };
    } finally {
      limit.clear();
    }
  }

  #claimSlot(hello: Buffer): void {
    if (this.#config.expected.mode === "cluster") this.#config.onSlot(this, hello[SLOT_OFFSET]!);
  }

  /** Serves requests until the socket closes. Then it throws the reason. */
  async #serve(socket: net.Socket, hello: Buffer): Promise<never> {
    this.#config.onVerdict(false);
    if (!socket.destroyed) {
      // Another connection may have got the slot during the handshake.
      this.#claimSlot(hello);

      const closed = new Promise((resolve) => socket.once("close", resolve));
      this.session = new Session(
        socket,
        hello.toString("hex", NONCE_OFFSET),
        this.address,
        this.#config.owner,
      );
      this.#config.onConnected();
      await closed;
    }

    throw socket.errored ?? new Error("the connection was closed");
  }

  /** Returns the message that tells users why a connection failed or ended. */
  #describe(error: unknown): string {
    if (error instanceof ProofRefused) return this.refusal;
    if (error instanceof ProtocolError) return error.message;

    const message = error instanceof Error ? error.message : String(error);
    if (this.#config.isDefaultAddress && message.includes("ECONNREFUSED")) {
      return `nothing is listening on ${this.address}, which is the default because no URL was given; set TICKETING_URL to your server's URL`;
    }
    return message + GENERAL_ADVICE;
  }
}
