// A scripted server. It performs the handshake and passes every request to the test.

import { createHash, createHmac, randomBytes } from "node:crypto";
import * as net from "node:net";
import * as tls from "node:tls";

export interface Received {
  readonly op: string;
  readonly requestId: bigint;
  readonly frame: Buffer;
  readonly peer: Peer;
  /** Token of `R` and `G`. */
  readonly token: bigint;
  readonly wait: number;
}

export interface Script {
  token?: string;
  mode?: "cluster" | "single";
  slot?: number;
  fingerprint?: Buffer;
  /** Replaces the valid hello. */
  hello?: Buffer;
  tls?: tls.SecureContextOptions & { minVersion?: tls.SecureVersion; maxVersion?: tls.SecureVersion };
  onConnect?: (peer: Peer) => void;
  onRequest?: (request: Received) => void;
  /** Default: answers `E` 1, as every server does. */
  onName?: (name: Received) => void;
}

/** A connected client. */
export class Peer {
  constructor(
    readonly socket: net.Socket,
    /** The nonce of the hello. */
    readonly nonce: Buffer,
  ) {}

  reply(op: string, requestId: bigint, ...rest: Buffer[]): void {
    this.socket.write(replyFrame(op, requestId, ...rest));
  }

  grant(request: Received, token: bigint): void {
    this.reply(request.op, request.requestId, u64(token));
  }
}

/** Whether the request withdraws this acquire. */
export function withdraws(request: Received, acquire: Received): boolean {
  const key = `\0${acquire.peer.nonce.toString("hex")}`;
  return request.op === "R" && request.token === acquire.requestId && request.frame.toString("latin1", 19) === key;
}

function u64(value: bigint): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(value);
  return bytes;
}

function replyFrame(op: string, requestId: bigint, ...rest: Buffer[]): Buffer {
  const body = Buffer.concat([u64(requestId), ...rest]);
  const head = Buffer.from([op.charCodeAt(0), body.length >> 8, body.length & 0xff]);
  return Buffer.concat([head, body]);
}

export class ScriptedServer {
  readonly peers: Peer[] = [];
  /** All but the hints and the names. */
  readonly requests: Received[] = [];
  readonly hints: Received[] = [];
  readonly names: Received[] = [];

  private constructor(
    readonly listener: net.Server,
    readonly script: Script,
  ) {}

  static async start(script: Script = {}): Promise<ScriptedServer> {
    const onSocket = (socket: net.Socket): void => server.#accept(socket);
    const listener = script.tls === undefined ? net.createServer(onSocket) : tls.createServer(script.tls, onSocket);
    const server = new ScriptedServer(listener, script);
    listener.on("tlsClientError", () => undefined);
    await new Promise<void>((resolve) => listener.listen(0, "127.0.0.1", resolve));
    return server;
  }

  get port(): number {
    return (this.listener.address() as net.AddressInfo).port;
  }

  get address(): string {
    return `127.0.0.1:${this.port}`;
  }

  async stop(): Promise<void> {
    for (const peer of this.peers) peer.socket.destroy();
    await new Promise((resolve) => this.listener.close(resolve));
  }

  #accept(socket: net.Socket): void {
    const nonce = randomBytes(16);
    const peer = new Peer(socket, nonce);
    this.peers.push(peer);
    socket.on("error", () => undefined);
    const { script } = this;
    const mode = script.mode ?? "single";
    const slot = mode === "single" ? 255 : (script.slot ?? 0);
    const identity = Buffer.from([0, 3, mode === "single" ? 0 : 1]);
    socket.write(script.hello ?? Buffer.concat([Buffer.from("TCKCLI3\0"), identity, Buffer.from([slot]), nonce]));
    const fingerprint = script.fingerprint ?? createHash("sha256").update("ticketing/single/v3").digest();
    const proof = createHmac("sha256", script.token ?? "")
      .update(Buffer.concat([Buffer.from("TCK/CLIENT/AUTH3"), identity, fingerprint, Buffer.from([slot]), nonce]))
      .digest();
    this.#read(peer, proof);
  }

  #read(peer: Peer, proof: Buffer): void {
    let bytes: Buffer = Buffer.alloc(0);
    let accepted = false;
    peer.socket.on("data", (chunk: Buffer) => {
      bytes = Buffer.concat([bytes, chunk]);
      if (!accepted) {
        if (bytes.length < 32) return;
        accepted = proof.equals(bytes.subarray(0, 32));
        bytes = bytes.subarray(32);
        peer.socket.write(Buffer.from([accepted ? 1 : 0]));
        if (!accepted) peer.socket.end();
        else this.script.onConnect?.(peer);
      }
      while (bytes.length >= 3 && bytes.length >= 3 + bytes.readUInt16BE(1)) {
        const frame = bytes.subarray(0, 3 + bytes.readUInt16BE(1));
        bytes = bytes.subarray(frame.length);
        const op = String.fromCharCode(frame[0]!);
        const token = op === "R" || op === "G" ? frame.readBigUInt64BE(11) : 0n;
        const request = { op, requestId: frame.readBigUInt64BE(3), frame, peer, token, wait: frame[11]! };
        if (op === "R" && frame[19] === 0x20) {
          this.hints.push(request);
          peer.reply("E", request.requestId, Buffer.from([1]));
        } else if (op === "R" && frame[19] === 0x0a) {
          this.names.push(request);
          if (this.script.onName === undefined) peer.reply("E", request.requestId, Buffer.from([1]));
          else this.script.onName(request);
        } else {
          this.requests.push(request);
          this.script.onRequest?.(request);
        }
      }
    });
  }
}

/** Waits until the condition is true. Fails after 5 s. */
export async function until(condition: () => boolean, what: string): Promise<void> {
  const end = performance.now() + 5_000;
  while (!condition()) {
    if (performance.now() > end) throw new Error(`never happened: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 2));
  }
}
