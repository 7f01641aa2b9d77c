// Encodes requests and decodes replies of the client protocol, version 3.

export type RequestKind = "A" | "G" | "R" | "S";

/** A reply frame. */
export type Reply =
  | { readonly op: "A" | "S"; readonly requestId: bigint; readonly token: bigint }
  | { readonly op: "B" | "G" | "I" | "N" | "R" | "T"; readonly requestId: bigint }
  | { readonly op: "M"; readonly requestId: bigint; readonly leader: number | undefined }
  | { readonly op: "E"; readonly requestId: bigint; readonly code: number }
  | { readonly op: "L"; readonly leader: number | undefined };

/** The number of slots; 0 in single mode. */
export type VoterCount = 0 | 1 | 3 | 5;

/** The peer broke the protocol. The session ends. */
export class ProtocolError extends Error {}

export function invalidReply(reason: string): ProtocolError {
  return new ProtocolError(`the server broke the protocol: ${reason}; use a client and a server of the same protocol version`);
}

export const ERROR_NOT_ACTIVE = 3;
const ERROR_NO_LEADER = 4;

/** Whether the server refused the request only because it grants no locks now. */
export function isNotServing(reply: Reply): boolean {
  return reply.op === "E" && (reply.code === ERROR_NOT_ACTIVE || reply.code === ERROR_NO_LEADER);
}

/** Whether the reply only means that this node isn't currently serving as the leader. */
export function isFromFollower(reply: Reply): boolean {
  return reply.op === "M" || reply.op === "I" || isNotServing(reply);
}

const HEAD_SIZE = 3;
const NO_SLOT = 255;
const ERROR_CODE_MAX = 7;
const SEVEN_BIT = 0x7f;

const BODY_SIZES: Readonly<Record<string, number>> = { A: 16, B: 8, E: 9, G: 8, I: 8, L: 1, M: 9, N: 8, R: 8, S: 16, T: 8 };

/** The kinds of request that each error code can answer. */
const ERROR_ANSWERS = ["", "ARSG", "AS", "ARSG", "ARSG", "SG", "RG", "RG"] as const;

const ANSWERS: Readonly<Record<Exclude<Reply["op"], "E" | "L">, string>> = {
  A: "A",
  B: "AS",
  G: "G",
  I: "ARSG",
  M: "ARSG",
  N: "RG",
  R: "R",
  S: "S",
  T: "AS",
};

/** Whether a reply can answer a request of this kind. */
export function answers(reply: Exclude<Reply, { op: "L" }>, kind: RequestKind): boolean {
  const kinds = reply.op === "E" ? (ERROR_ANSWERS[reply.code] ?? "") : ANSWERS[reply.op];
  return kinds.includes(kind);
}

/** Encodes `A` for one key or `S` for a set. The keys must be checked and ascending. */
export function encodeAcquire(requestId: bigint, waitSeconds: number, leaseSeconds: number, keys: readonly Buffer[]): Buffer {
  const frame = newFrame(keys.length === 1 ? "A" : "S", 10, requestId, keys);
  frame[11] = waitSeconds;
  frame[12] = leaseSeconds;
  return frame;
}

/** Encodes `R` for one key or `G` for a set. The keys must be checked and ascending. */
export function encodeRelease(requestId: bigint, token: bigint, keys: readonly Buffer[]): Buffer {
  const frame = newFrame(keys.length === 1 ? "R" : "G", 16, requestId, keys);
  frame.writeBigUInt64BE(token, 11);
  return frame;
}

/**
 * Encodes the queue position hint for the acquire with the next id: an `R` whose key begins with a space. The times are
 * microseconds.
 */
export function encodeHint(requestId: bigint, firstSentAt: number, now: number): Buffer {
  const key = Buffer.alloc(9, " ");
  key.writeBigUInt64BE(BigInt(now), 1);
  return encodeRelease(requestId, BigInt(firstSentAt), [key]);
}

/** Encodes the client's name: an `R` with the token 1, whose key begins with a line feed. */
export function encodeClientName(requestId: bigint, name: string): Buffer {
  return encodeRelease(requestId, 1n, [Buffer.from(`\n${name}`)]);
}

/** Encodes a renewal: a `G` with a space and the grant's first key. */
export function encodeRenewal(requestId: bigint, token: bigint, key: Buffer): Buffer {
  return encodeRelease(requestId, token, [Buffer.from(" "), key]);
}

/** Encodes header, request id and keys. The caller fills the fields between the id and the keys. */
function newFrame(kind: RequestKind, fixedSize: number, requestId: bigint, keys: readonly Buffer[]): Buffer {
  const single = keys.length === 1;
  let size = HEAD_SIZE + fixedSize + (single ? 0 : 1);
  for (const key of keys) size += key.length + (single ? 0 : 1);

  const frame = Buffer.allocUnsafe(size);
  frame[0] = kind.charCodeAt(0);
  frame.writeUInt16BE(size - HEAD_SIZE, 1);
  frame.writeBigUInt64BE(requestId, HEAD_SIZE);

  let offset = HEAD_SIZE + fixedSize;
  if (!single) frame[offset++] = keys.length;
  for (const key of keys) {
    if (!single) frame[offset++] = key.length;
    frame.set(key, offset);
    offset += key.length;
  }

  return frame;
}

/** Decodes the replies of a connection. Keeps incomplete frames. */
export class ReplyDecoder {
  #tail: Buffer = Buffer.alloc(0);

  constructor(readonly voterCount: VoterCount) {}

  /** Passes each complete reply to `take`. Throws {@link ProtocolError} at the first invalid one. */
  push(chunk: Buffer, take: (reply: Reply) => void): void {
    const bytes = this.#tail.length === 0 ? chunk : Buffer.concat([this.#tail, chunk]);
    let offset = 0;
    for (;;) {
      const size = this.#frameSize(bytes, offset);
      if (size === undefined || bytes.length - offset < size) break;
      const reply = this.#decode(bytes, offset);
      offset += size;
      take(reply);
    }

    this.#tail = offset === bytes.length ? Buffer.alloc(0) : Buffer.from(bytes.subarray(offset));
  }

  /** Returns the size of the frame at `offset`, or `undefined` if its header is incomplete. */
  #frameSize(bytes: Buffer, offset: number): number | undefined {
    if (offset >= bytes.length) return undefined;

    const opcode = bytes[offset]!;
    const op = String.fromCharCode(opcode);
    const bodySize = opcode <= SEVEN_BIT && Object.hasOwn(BODY_SIZES, op) ? BODY_SIZES[op] : undefined;
    if (bodySize === undefined) throw invalidReply(`unknown reply opcode ${opcode}`);
    if (op === "L" && this.voterCount === 0) throw invalidReply("leader announcement outside cluster mode");

    if (bytes.length - offset < HEAD_SIZE) return undefined;
    if (bytes.readUInt16BE(offset + 1) !== bodySize) throw invalidReply("reply body length does not match the opcode");
    return HEAD_SIZE + bodySize;
  }

  #decode(bytes: Buffer, offset: number): Reply {
    const op = String.fromCharCode(bytes[offset]!) as Reply["op"];
    const body = offset + HEAD_SIZE;
    if (op === "L") return { op, leader: this.#slot(bytes[body]!) };

    const requestId = bytes.readBigUInt64BE(body);
    if (requestId === 0n) throw invalidReply("request id of a reply is 0");

    switch (op) {
      case "A":
      case "S": {
        const token = bytes.readBigUInt64BE(body + 8);
        if (token === 0n) throw invalidReply("grant with token 0");
        return { op, requestId, token };
      }
      case "E": {
        const code = bytes[body + 8]!;
        if (code < 1 || code > ERROR_CODE_MAX) throw invalidReply(`unknown error code ${code}`);
        return { op, requestId, code };
      }
      case "M":
        return { op, requestId, leader: this.#slot(bytes[body + 8]!) };
      default:
        return { op, requestId };
    }
  }

  #slot(slot: number): number | undefined {
    if (slot === NO_SLOT) return undefined;
    if (slot >= this.voterCount) throw invalidReply(`slot ${slot} is outside the cluster`);
    return slot;
  }
}
