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

  if (hello[10] !== mode) {
    throw new ProtocolError(`handshake: the server runs in the other mode; ${MODE_REMEDY}`);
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

/** Throws unless the handshake's last byte says that the server accepted the client. */
export function checkVerdict(verdict: number): void {
  if (verdict === 0) throw new ProofRefused("the server refused the token");
  if (verdict !== 1) {
    throw new ProtocolError(`handshake: unknown result ${verdict}; ${VERSION_REMEDY}`);
  }
}
