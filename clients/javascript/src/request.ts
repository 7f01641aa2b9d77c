// A request of a session: queued → sent → done.

import type { Moment } from "./clock.js";
import { ANSWER_GRACE_MS } from "./limits.js";
import {
  encodeAcquire,
  encodeHint,
  encodeRelease,
  encodeRenewal,
  Kind,
  type Op,
  type Reply,
  type RequestKind,
} from "./protocol.js";
import type { QueuePosition } from "./queue-position.js";
import type { Session } from "./session.js";

export type Answer = Exclude<Reply, { op: typeof Op.Leader }>;

/** How a request ended. */
export type Outcome =
  /** The server answered. It decided the answer after `decidedAfter`. */
  | { readonly type: "answered"; readonly reply: Answer; readonly decidedAfter: Moment }
  /** The request ended before any of it was sent. */
  | { readonly type: "unsent" }
  /** The request may have been sent, and its caller gets no answer. */
  | { readonly type: "lost" };

/**
 * A first renewal is sent right after the grant, or "late" if an ordinary lock becomes a long hold
 * during the work. If the server refuses a first renewal, the caller gets an error. A refused later
 * renewal is retried.
 */
export type RenewalRole = "first-renewal" | "late-first-renewal" | "later-renewal";

const NEVER: Moment = { monotonic: 0, wall: 0 };

/** One request frame and its state. It counts as sent just before it is passed to the socket. */
export class Request {
  state: "done" | "queued" | "sent" = "queued";
  /** When sending began. */
  sentAt = NEVER;
  /** The monotonic time at which an acquire's answer becomes overdue. Set when it is sent. */
  overdueAt = 0;
  /** The request id, which is unique within its session. 0 until the request is sent. */
  id = 0n;
  /** The session that sent this request. */
  session: Session | undefined;

  constructor(
    readonly kind: RequestKind,
    /** Encodes the request just before it is sent. */
    readonly encode: (request: Request) => Buffer,
    readonly listener: (outcome: Outcome) => void,
    /**
     * The request's purpose, if it uses a release opcode for something other than a release that
     * the program asked for.
     */
    readonly role?: RenewalRole | "background-release" | "hint" | "probe" | "withdrawal",
    /** The call's queue position. Only set for an acquire whose wait is above 0. */
    readonly position?: QueuePosition,
  ) {}

  get isAcquire(): boolean {
    return this.kind === Kind.Acquire || this.kind === Kind.AcquireSet;
  }

  /** Marks the request as sent, and returns its frame. */
  send(session: Session, id: bigint, now: Moment): Buffer {
    this.state = "sent";
    this.session = session;
    this.id = id;
    this.sentAt = now;
    return this.encode(this);
  }

  /** Ends the request. Further calls have no effect. */
  settle(outcome: Outcome): void {
    if (this.state === "done") return;
    this.state = "done";
    this.listener(outcome);
  }
}

/** Creates an acquire. `waitSeconds` is called just before sending. */
export function acquireRequest(
  keys: readonly Buffer[],
  leaseSeconds: number,
  position: QueuePosition | undefined,
  waitSeconds: (now: number) => number,
  listener: (outcome: Outcome) => void,
): Request {
  const encode = (request: Request): Buffer => {
    const wait = waitSeconds(request.sentAt.monotonic);
    request.overdueAt = request.sentAt.monotonic + wait * 1000 + ANSWER_GRACE_MS;
    return encodeAcquire(request.id, wait, leaseSeconds, keys);
  };

  return new Request(
    keys.length === 1 ? Kind.Acquire : Kind.AcquireSet,
    encode,
    listener,
    undefined,
    position,
  );
}

/**
 * Creates the queue position hint that lets the next acquire keep its place. The hint's answer is
 * ignored.
 */
export function hintRequest(firstSentAt: number, now: number): Request {
  return new Request(
    Kind.Release,
    ({ id }) => encodeHint(id, firstSentAt, now),
    () => undefined,
    "hint",
  );
}

/** Creates a release. */
export function releaseRequest(
  keys: readonly Buffer[],
  token: bigint,
  listener: (outcome: Outcome) => void,
  role?: "background-release",
): Request {
  return new Request(
    keys.length === 1 ? Kind.Release : Kind.ReleaseSet,
    ({ id }) => encodeRelease(id, token, keys),
    listener,
    role,
  );
}

/** Creates a renewal of the lease. `key` is the first key of the lock. */
export function renewalRequest(
  key: Buffer,
  token: bigint,
  role: RenewalRole,
  listener: (outcome: Outcome) => void,
): Request {
  return new Request(Kind.ReleaseSet, ({ id }) => encodeRenewal(id, token, key), listener, role);
}

/** Creates the withdrawal of an acquire that was sent. Protocol, "Withdraw". */
export function withdrawalRequest(acquire: Request, listener: (outcome: Outcome) => void): Request {
  return new Request(
    Kind.Release,
    ({ id }) => encodeWithdrawal(id, acquire),
    listener,
    "withdrawal",
  );
}

/**
 * Creates a probe, which is a withdrawal of its own request id. It changes nothing, but its answer
 * shows that unanswered acquires were still waiting.
 */
export function probeRequest(listener: (outcome: Outcome) => void): Request {
  return new Request(
    Kind.Release,
    (request) => encodeWithdrawal(request.id, request),
    listener,
    "probe",
  );
}

function encodeWithdrawal(id: bigint, { id: withdrawnId, session }: Request): Buffer {
  return encodeRelease(id, withdrawnId, [Buffer.from(`\0${session!.nonce}`)]);
}
