// A request of a session: queued → sent → done.

import type { Moment } from "./clock.js";
import { ANSWER_GRACE_MS } from "./limits.js";
import { encodeAcquire, encodeHint, encodeRelease, encodeRenewal, type Reply, type RequestKind } from "./protocol.js";
import type { QueuePosition } from "./queue-position.js";
import type { Session } from "./session.js";

export type Answer = Exclude<Reply, { op: "L" }>;

/** How a request ended. */
export type Outcome =
  /** The server answered. It decided the answer after `decidedAfter`. */
  | { readonly type: "answered"; readonly reply: Answer; readonly decidedAfter: Moment }
  /** No byte was sent, or the request was withdrawn. */
  | { readonly type: "unsent" }
  /** The request may have been sent, and its caller gets no answer. */
  | { readonly type: "lost" };

/** The first renewal follows the grant, or comes late, when the work has begun. Only a first renewal can be refused. */
export type RenewalRole = "first-renewal" | "late-first-renewal" | "later-renewal";

const NEVER: Moment = { monotonic: 0, wall: 0 };

/** It counts as sent before its first byte is passed to the socket. */
export class Request {
  state: "done" | "queued" | "sent" = "queued";
  /** When sending began. */
  sentAt = NEVER;
  /** When the answer to an acquire is overdue. */
  overdueAt = 0;
  /** Its id in the session that sent it. */
  id = 0n;
  /** The session that sent it. */
  session: Session | undefined;

  constructor(
    readonly kind: RequestKind,
    /** Encodes the request just before it is sent. */
    readonly encode: (request: Request) => Buffer,
    readonly listener: (outcome: Outcome) => void,
    /** What an `R` or `G` is that releases no lock. */
    readonly role?: RenewalRole | "hint" | "probe" | "withdrawal",
    /** Of an acquire with a wait. */
    readonly position?: QueuePosition,
  ) {}

  get isAcquire(): boolean {
    return this.kind === "A" || this.kind === "S";
  }

  /** Returns the frame to send. */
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
  return new Request(keys.length === 1 ? "A" : "S", encode, listener, undefined, position);
}

/** Creates the queue position hint that lets the next acquire keep its place. Its answer means nothing. */
export function hintRequest(firstSentAt: number, now: number): Request {
  return new Request(
    "R",
    ({ id }) => encodeHint(id, firstSentAt, now),
    () => undefined,
    "hint",
  );
}

/** Creates a release. */
export function releaseRequest(keys: readonly Buffer[], token: bigint, listener: (outcome: Outcome) => void): Request {
  return new Request(keys.length === 1 ? "R" : "G", ({ id }) => encodeRelease(id, token, keys), listener);
}

/** Creates a renewal of the lease. `key` is the grant's first. */
export function renewalRequest(key: Buffer, token: bigint, role: RenewalRole, listener: (outcome: Outcome) => void): Request {
  return new Request("G", ({ id }) => encodeRenewal(id, token, key), listener, role);
}

/** Creates the withdrawal of an acquire that was sent. Protocol, "Withdraw". */
export function withdrawalRequest(acquire: Request, listener: (outcome: Outcome) => void): Request {
  return new Request("R", ({ id }) => encodeWithdrawal(id, acquire), listener, "withdrawal");
}

/** Creates a withdrawal that names itself. It changes nothing, but its answer proves that earlier acquires still wait. */
export function probeRequest(listener: (outcome: Outcome) => void): Request {
  return new Request("R", (request) => encodeWithdrawal(request.id, request), listener, "probe");
}

function encodeWithdrawal(id: bigint, { id: withdrawnId, session }: Request): Buffer {
  return encodeRelease(id, withdrawnId, [Buffer.from(`\0${session!.nonce}`)]);
}
