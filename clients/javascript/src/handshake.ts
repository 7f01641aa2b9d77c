// The client's side of the handshake, without I/O. Protocol, "Connection".

import { createHash, createHmac } from "node:crypto";
import { ProtocolError } from "./protocol.js";

export const HELLO_SIZE = 28;
export const SLOT_OFFSET = 11;
/** Offset of the nonce, which is the rest of the hello. */
export const NONCE_OFFSET = 12;

const MAGIC = Buffer.from("TCKCLI3\0", "latin1");
const VERSION = 3;
const PROOF_DOMAIN = Buffer.from("TCK/CLIENT/AUTH3", "latin1");
const SINGLE_FINGERPRINT = createHash("sha256").update("ticketing/single/v3").digest();
const SINGLE_SLOT = 255;
const MODE_REMEDY =
  "use one address for a single server, or the addresses of all nodes of a cluster with its fingerprint";
/** What to tell a client that expected the other mode, indexed by the mode in the hello. */
const WRONG_MODES = [
  "the server is a single server; use its address alone, without a fingerprint",
  "the server is a node of a cluster; use the cluster's URL, with all its nodes and its fingerprint",
];
const VERSION_REMEDY = "use a client and a server of the same protocol version";

/** The expected server: a single server, or any node of a cluster. */
export type Expected =
  | { readonly mode: "single" }
  | { readonly mode: "cluster"; readonly voterCount: number; readonly fingerprint: Buffer };

/** The server refused the token. */
export class ProofRefused extends Error {}

/**
 * Validates the server's hello, and returns an HMAC that proves that the client knows the token.
 */
export function proofFor(hello: Buffer, expected: Expected, token: Buffer): Buffer {
  const mode = expected.mode === "single" ? 0 : 1;
  const fingerprint = expected.mode === "single" ? SINGLE_FINGERPRINT : expected.fingerprint;

  if (hello.length !== HELLO_SIZE || !hello.subarray(0, 8).equals(MAGIC)) {
    const remedy = "check the address, and that both sides use TLS or neither";
    throw new ProtocolError(`handshake: not a Ticketing server (wrong magic); ${remedy}`);
  }

  const version = hello.readUInt16BE(8);
  if (version !== VERSION) {
    const versions = `${version}, expected ${VERSION}`;
    throw new ProtocolError(
      `handshake: server speaks another wire version (${versions}); ${VERSION_REMEDY}`,
    );
  }

  const serverMode = hello[10]!;
  if (serverMode !== mode) {
    throw new ProtocolError(
      WRONG_MODES[serverMode] ?? `handshake: unknown mode ${serverMode}; ${VERSION_REMEDY}`,
    );
  }

  const slot = hello[SLOT_OFFSET]!;
  if (expected.mode === "single" ? slot !== SINGLE_SLOT : slot >= expected.voterCount) {
    throw new ProtocolError(
      `handshake: the server's slot ${slot} is outside the cluster; ${MODE_REMEDY}`,
    );
  }

  const head = Buffer.from([0, VERSION, mode]);
  return createHmac("sha256", token)
    .update(
      Buffer.concat([
        PROOF_DOMAIN,
        head,
        fingerprint,
        Buffer.from([slot]),
        hello.subarray(NONCE_OFFSET),
      ]),
    )
    .digest();
}

/** Explains a refused proof. The server doesn't say why, so the client's settings decide. */
export function whyRefused(address: string, { mode }: Expected, token: Buffer): string {
  if (token.length === 0) {
    return mode === "single"
      ? "the server needs a token, and none was given; put it in the URL, as in ticketing://TOKEN@HOST"
      : "the cluster needs a token, and none was given, or it has a different fingerprint; use the cluster's complete URL";
  }

  const reason =
    mode === "single"
      ? `${address} refused the token; check that it is this server's client token`
      : "the cluster refused the token, or has a different fingerprint; check both";
  // A colon suggests that the URL was written as `user:password@host`.
  return token.includes(":")
    ? `${reason}; the token has a colon, and a URL takes no user name: write ticketing://TOKEN@HOST`
    : reason;
}

/** Throws unless the handshake's last byte says that the server accepted the client. */
export function checkVerdict(verdict: number): void {
  if (verdict === 0) throw new ProofRefused("the server refused the token");
  if (verdict !== 1) {
    throw new ProtocolError(`handshake: unknown result ${verdict}; ${VERSION_REMEDY}`);
  }
}
