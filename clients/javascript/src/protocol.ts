// Encodes requests and decodes replies of the client protocol, version 3.

/** The opcodes of requests. */
export const Kind = {
  Acquire: "A",
  AcquireSet: "S",
  Release: "R",
  ReleaseSet: "G",
} as const;

export type RequestKind = (typeof Kind)[keyof typeof Kind];

/** The opcodes of replies. A successful reply has the same letter as its request. */
export const Op = {
  Granted: "A",
  GrantedSet: "S",
  Released: "R",
  ReleasedSet: "G",
  NotHeld: "N",
  TimedOut: "T",
  Busy: "B",
  Moved: "M",
  Indeterminate: "I",
  Refused: "E",
  Leader: "L",
} as const;

/** A reply frame. */
export type Reply =
  | {
      readonly op: typeof Op.Granted | typeof Op.GrantedSet;
      readonly requestId: bigint;
      readonly token: bigint;
    }
  | {
      readonly op:
        | typeof Op.Busy
        | typeof Op.ReleasedSet
        | typeof Op.Indeterminate
        | typeof Op.NotHeld
        | typeof Op.Released
        | typeof Op.TimedOut;
      readonly requestId: bigint;
    }
  | {
      readonly op: typeof Op.Moved;
      readonly requestId: bigint;
      readonly leader: number | undefined;
    }
  | { readonly op: typeof Op.Refused; readonly requestId: bigint; readonly code: number }
  | { readonly op: typeof Op.Leader; readonly leader: number | undefined };

/** The number of nodes in the cluster, or 0 for a single server. */
export type VoterCount = 0 | 1 | 3 | 5;

/** The peer broke the protocol. The session ends. */
export class ProtocolError extends Error {}

export function invalidReply(reason: string): ProtocolError {
  return new ProtocolError(
    `the server broke the protocol: ${reason}; use a client and a server of the same protocol version`,
  );
}

export const ERROR_NOT_ACTIVE = 3;
const ERROR_NO_LEADER = 4;

/** Whether the server refused the request only because it grants no locks now. */
export function isNotServing(reply: Reply): boolean {
  return (
    reply.op === Op.Refused && (reply.code === ERROR_NOT_ACTIVE || reply.code === ERROR_NO_LEADER)
  );
}

/** Whether the reply only means that this node isn't currently serving as the leader. */
export function isFromFollower(reply: Reply): boolean {
  return reply.op === Op.Moved || reply.op === Op.Indeterminate || isNotServing(reply);
}

const HEAD_SIZE = 3;
const NO_SLOT = 255;
const ERROR_CODE_MAX = 7;
const SEVEN_BIT = 0x7f;

const BODY_SIZES: Readonly<Record<string, number>> = {
  [Op.Granted]: 16,
  [Op.Busy]: 8,
  [Op.Refused]: 9,
  [Op.ReleasedSet]: 8,
  [Op.Indeterminate]: 8,
  [Op.Leader]: 1,
  [Op.Moved]: 9,
  [Op.NotHeld]: 8,
  [Op.Released]: 8,
  [Op.GrantedSet]: 16,
  [Op.TimedOut]: 8,
};

const ACQUIRES = [Kind.Acquire, Kind.AcquireSet];
const RELEASES = [Kind.Release, Kind.ReleaseSet];
const ALL_KINDS = [...ACQUIRES, ...RELEASES];

/** The kinds of request that each error code can answer. */
const ERROR_ANSWERS: Readonly<Record<number, readonly RequestKind[]>> = {
  1: ALL_KINDS,
  2: ACQUIRES,
  3: ALL_KINDS,
  4: ALL_KINDS,
  5: [Kind.AcquireSet, Kind.ReleaseSet],
  6: RELEASES,
  7: RELEASES,
};

/** The kinds of request that each reply other than an error can answer. */
const ANSWERS: Readonly<
  Record<Exclude<Reply["op"], typeof Op.Refused | typeof Op.Leader>, readonly RequestKind[]>
> = {
  [Op.Granted]: [Kind.Acquire],
  [Op.GrantedSet]: [Kind.AcquireSet],
  [Op.Released]: [Kind.Release],
  [Op.ReleasedSet]: [Kind.ReleaseSet],
  [Op.NotHeld]: RELEASES,
  [Op.TimedOut]: ACQUIRES,
  [Op.Busy]: ACQUIRES,
  [Op.Moved]: ALL_KINDS,
  [Op.Indeterminate]: ALL_KINDS,
};

/** Whether a reply can answer a request of this kind. */
export function answers(
  reply: Exclude<Reply, { op: typeof Op.Leader }>,
  kind: RequestKind,
): boolean {
  const kinds = reply.op === Op.Refused ? (ERROR_ANSWERS[reply.code] ?? []) : ANSWERS[reply.op];
  return kinds.includes(kind);
}

/**
 * Encodes `Acquire` for one key or `AcquireSet` for a set. The keys must be checked and ascending.
 */
export function encodeAcquire(
  requestId: bigint,
  waitSeconds: number,
  leaseSeconds: number,
  keys: readonly Buffer[],
): Buffer {
  const frame = newFrame(keys.length === 1 ? Kind.Acquire : Kind.AcquireSet, 10, requestId, keys);
  frame[11] = waitSeconds;
  frame[12] = leaseSeconds;
  return frame;
}

/**
 * Encodes `Release` for one key or `ReleaseSet` for a set. The keys must be checked and ascending.
 */
export function encodeRelease(requestId: bigint, token: bigint, keys: readonly Buffer[]): Buffer {
  const frame = newFrame(keys.length === 1 ? Kind.Release : Kind.ReleaseSet, 16, requestId, keys);
  frame.writeBigUInt64BE(token, 11);
  return frame;
}

/**
 * Encodes a queue position hint as a `Release` whose key begins with a space. The hint applies to
 * the acquire with the id `requestId + 1`. The times are in microseconds.
 */
export function encodeHint(requestId: bigint, firstSentAt: number, now: number): Buffer {
  const key = Buffer.alloc(9, " ");
  key.writeBigUInt64BE(BigInt(now), 1);
  return encodeRelease(requestId, BigInt(firstSentAt), [key]);
}

/** Encodes the client's name: a `Release` with the token 1, whose key begins with a line feed. */
export function encodeClientName(requestId: bigint, name: string): Buffer {
  return encodeRelease(requestId, 1n, [Buffer.from(`\n${name}`)]);
}

/** Encodes a renewal: a `ReleaseSet` whose two keys are a space and the grant's first key. */
export function encodeRenewal(requestId: bigint, token: bigint, key: Buffer): Buffer {
  return encodeRelease(requestId, token, [Buffer.from(" "), key]);
}

/** Encodes header, request id and keys. The caller fills the fields between the id and the keys. */
function newFrame(
  kind: RequestKind,
  fixedSize: number,
  requestId: bigint,
  keys: readonly Buffer[],
): Buffer {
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

  /**
   * Passes each complete reply to `take`. Throws {@link ProtocolError} at the first invalid one.
   */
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
    const bodySize =
      opcode <= SEVEN_BIT && Object.hasOwn(BODY_SIZES, op) ? BODY_SIZES[op] : undefined;
    if (bodySize === undefined) throw invalidReply(`unknown reply opcode ${opcode}`);
    if (op === Op.Leader && this.voterCount === 0) {
      throw invalidReply("leader announcement outside cluster mode");
    }

    if (bytes.length - offset < HEAD_SIZE) return undefined;
    if (bytes.readUInt16BE(offset + 1) !== bodySize) {
      throw invalidReply("reply body length does not match the opcode");
    }
    return HEAD_SIZE + bodySize;
  }

  #decode(bytes: Buffer, offset: number): Reply {
    const op = String.fromCharCode(bytes[offset]!) as Reply["op"];
    const body = offset + HEAD_SIZE;
    if (op === Op.Leader) return { op, leader: this.#slot(bytes[body]!) };

    const requestId = bytes.readBigUInt64BE(body);
    if (requestId === 0n) throw invalidReply("request id of a reply is 0");

    switch (op) {
      case Op.Granted:
      case Op.GrantedSet: {
        const token = bytes.readBigUInt64BE(body + 8);
        if (token === 0n) throw invalidReply("grant with token 0");
        return { op, requestId, token };
      }
      case Op.Refused: {
        const code = bytes[body + 8]!;
        if (code < 1 || code > ERROR_CODE_MAX) throw invalidReply(`unknown error code ${code}`);
        return { op, requestId, code };
      }
      case Op.Moved:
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
