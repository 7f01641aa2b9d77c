// Finds a lower bound for when the server granted a lock. The client counts the lease from that
// time. BEHAVIOUR.md, "Lease".

import { Alarm, now, type Moment } from "./clock.js";
import { NO_CALL } from "./events.js";
import { PROBE_MS } from "./limits.js";
import { isFromFollower, Op } from "./protocol.js";
import { probeRequest, type Answer, type Request } from "./request.js";
import type { Session } from "./session.js";

/**
 * The replies that advance the lower bound. When a request gets one of these, all later replies
 * were decided after that request was sent.
 */
const LOWER_BOUND_OPS: ReadonlySet<string> = new Set([
  Op.Granted,
  Op.GrantedSet,
  Op.Released,
  Op.ReleasedSet,
  Op.NotHeld,
  Op.TimedOut,
]);

/**
 * Tracks one session's lower bound for lease starts, and sends probes to keep it recent while
 * acquires are waiting.
 */
export class LeaseStart {
  readonly #session: Session;
  readonly #unanswered: ReadonlyMap<bigint, Request>;
  /**
   * Whether the server is known to answer in the order of its decisions. Servers that confirm
   * withdrawals do.
   */
  #ordered = false;
  /** The send time of the latest request whose reply advanced the lower bound. */
  #lowerBound: Moment | undefined;
  readonly #nextCheck = new Alarm(() => this.#check());
  #checking = false;
  #asking = false;
  #stopped = false;

  constructor(session: Session, unanswered: ReadonlyMap<bigint, Request>) {
    this.#session = session;
    this.#unanswered = unanswered;
  }

  get hasUnansweredProbe(): boolean {
    return this.#asking;
  }

  /** Returns a lower bound for when the server decided, or will decide, this request's answer. */
  timeBefore({ sentAt }: Request): Moment {
    return this.#ordered ? later(sentAt, this.#lowerBound) : sentAt;
  }

  /** Updates the lower bound from an answer. */
  learn(request: Request, { op }: Answer): void {
    if (LOWER_BOUND_OPS.has(op)) this.#lowerBound = later(request.sentAt, this.#lowerBound);
    if ((request.role === "withdrawal" || request.role === "probe") && op === Op.Released) {
      this.#ordered = true;
    }
  }

  /** Probes a node that may have lost its leadership, unless a probe is already outstanding. */
  askForSignOfLife(): void {
    if (!this.#asking) this.#ask();
  }

  /** Starts checking about once a second whether a probe is needed, until no acquire is waiting. */
  watch(): void {
    if (this.#checking || this.#stopped) return;
    this.#checking = true;
    NO_CALL.runInAsyncScope(() => this.#nextCheck.set(PROBE_MS));
  }

  stop(): void {
    this.#stopped = true;
    this.#nextCheck.clear();
  }

  #check(): void {
    const acquire = this.#oldestAcquire();
    if (acquire === undefined) {
      this.#checking = false;
      return;
    }

    const left = this.timeBefore(acquire).monotonic + PROBE_MS - now();
    if (left <= 0 && !this.#asking) this.#ask();

    this.#nextCheck.set(left > 0 ? left : PROBE_MS);
  }

  #oldestAcquire(): Request | undefined {
    for (const request of this.#unanswered.values()) if (request.isAcquire) return request;
    return undefined;
  }

  #ask(): void {
    this.#asking = true;

    const probe = probeRequest((outcome) => {
      this.#asking = false;
      // Stop probing a server that refuses probes. Keep probing a follower, which may become the
      // leader.
      if (
        outcome.type === "answered" &&
        outcome.reply.op !== Op.Released &&
        !isFromFollower(outcome.reply)
      ) {
        this.stop();
      }
    });
    this.#session.submit(probe);
  }
}

function later(one: Moment, other: Moment | undefined): Moment {
  return other !== undefined && other.monotonic > one.monotonic ? other : one;
}
