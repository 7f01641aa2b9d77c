// Tells when the server decided about an acquire: a lease counts from then. BEHAVIOUR.md, "Lease".

import { Alarm, now, type Moment } from "./clock.js";
import { ANSWER_GRACE_MS, PROBE_MS } from "./limits.js";
import { isFromFollower } from "./protocol.js";
import { probeRequest, type Answer, type Request } from "./request.js";
import type { Session } from "./session.js";

/** If a request gets such an answer, the server decides later answers after that request was sent. */
const PROOFS: ReadonlySet<string> = new Set(["A", "S", "R", "G", "N", "T"]);

/** The times of a session's answers. Asks the server for more if an acquire waits for long. */
export class LeaseStart {
  readonly #session: Session;
  readonly #unanswered: ReadonlyMap<bigint, Request>;
  /** Whether the server sends answers in the order in which it decided them. Only those that confirm withdrawals do. */
  #ordered = false;
  /** When the latest request was sent that got a proof. */
  #provenAt: Moment | undefined;
  readonly #nextCheck = new Alarm(() => this.#check());
  #checking = false;
  #asking = false;
  /** When the last probe was created. */
  #askedAt = 0;
  /** The number of checks since then. */
  #checkCount = 0;
  #stopped = false;

  constructor(session: Session, unanswered: ReadonlyMap<bigint, Request>) {
    this.#session = session;
    this.#unanswered = unanswered;
  }

  get hasUnansweredProbe(): boolean {
    return this.#asking;
  }

  /** Returns a time before the decision about a request that has no answer yet. */
  timeBefore({ sentAt }: Request): Moment {
    return this.#ordered ? later(sentAt, this.#provenAt) : sentAt;
  }

  /** Learns from an answer what it proves about later ones. */
  learn(request: Request, { op }: Answer): void {
    if (PROOFS.has(op)) this.#provenAt = later(request.sentAt, this.#provenAt);
    if ((request.role === "withdrawal" || request.role === "probe") && op === "R") this.#ordered = true;
  }

  /** Sends a probe to a node that may have lost its leadership, unless one is unanswered. */
  askForSignOfLife(): void {
    if (!this.#asking) this.#ask();
  }

  /** Checks once a second whether the server has to be asked, for as long as acquires wait. */
  watch(): void {
    if (this.#checking || this.#stopped) return;
    this.#checking = true;
    this.#nextCheck.set(PROBE_MS);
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
    if (left <= 0) {
      if (this.#asking) this.#checkSilence();
      else this.#ask();
    }
    this.#nextCheck.set(left > 0 ? left : PROBE_MS);
  }

  #oldestAcquire(): Request | undefined {
    for (const request of this.#unanswered.values()) if (request.isAcquire) return request;
    return undefined;
  }

  /** Closes the connection if the last probe has had no answer for too long, and nothing else was received. */
  #checkSilence(): void {
    // The time alone proves nothing: while the event loop is busy, no answer is read.
    this.#checkCount += 1;
    if (this.#checkCount * PROBE_MS >= ANSWER_GRACE_MS) this.#session.closeIfSilent(this.#askedAt);
  }

  #ask(): void {
    this.#asking = true;
    this.#askedAt = now();
    this.#checkCount = 0;
    const probe = probeRequest((outcome) => {
      this.#asking = false;
      // An older server proves nothing. A follower may lead again.
      if (outcome.type === "answered" && outcome.reply.op !== "R" && !isFromFollower(outcome.reply)) this.stop();
    });
    this.#session.submit(probe);
  }
}

function later(one: Moment, other: Moment | undefined): Moment {
  return other !== undefined && other.monotonic > one.monotonic ? other : one;
}
