// The attempts of one release, withdrawal or renewal.

import { Alarm, now } from "./clock.js";
import { rejected, ReleaseUnconfirmedError } from "./errors.js";
import { quotedKeys } from "./keys.js";
import type { Lease } from "./lease.js";
import {
  BACKGROUND_RETRY_COUNT_MAX,
  BACKGROUND_RETRY_MS,
  BACKGROUND_RETRY_PAUSE_MS,
  RELEASE_ATTEMPT_MS,
  RETRY_PAUSE_MS_MAX,
  RETRY_PAUSE_MS_MIN,
} from "./limits.js";
import type { Lock, ReleaseResult } from "./lock.js";
import { isNotServing } from "./protocol.js";
import type { Hold } from "./renewal.js";
import type { Answer, Outcome, Request } from "./request.js";
import type { Caller, Router } from "./router.js";
import type { Session } from "./session.js";

/** Creates the request of an attempt. */
export type CreateRequest = (listener: (outcome: Outcome) => void) => Request;

/** `wasRepeated` says that the server may have carried out another attempt than the one whose answer is the result. */
export type OnReleaseEnd = (result: ReleaseResult, wasRepeated: boolean) => void;

/** The lock that is released, or the acquire that is withdrawn. */
export type Subject = Lock | Request;

export interface ReleaseContext {
  readonly router: Router;
  /** Those that were not confirmed in time and go on, by their subjects. */
  readonly backgroundRetries: Map<object, Release>;
  /** The long holds whose renewals go on. */
  readonly holds: Map<Lock, Hold>;
}

/**
 * An answer to any attempt counts. Without a definite one by the deadline, it reports that and continues in the
 * background: the lock may outlast an outage of the server, because a saved lease does not run meanwhile.
 */
export class Release implements Caller {
  readonly turn: number;
  /** The withdrawal of a long wait may take days, so its time in the background counts from its deadline. */
  isOfLongWait = false;
  readonly #context: ReleaseContext;
  /** A renewal has none, and never continues in the background. */
  readonly #subject: Subject | undefined;
  readonly #createRequest: CreateRequest;
  /** Sessions with an unanswered attempt of this release. */
  readonly #silent = new Set<Session>();
  readonly #nextAttempt = new Alarm(() => this.attempt());
  readonly #begin = now();
  #deadline: number;
  /** Absent once the result is reported. */
  #onEnd: OnReleaseEnd | undefined;
  #last: Session | undefined;
  #retryPause = RETRY_PAUSE_MS_MIN;
  #done = false;
  /** The attempts that the server has carried out, or may have. */
  #effectiveCount = 0;
  #lease: Lease | undefined;

  constructor(
    context: ReleaseContext,
    subject: Subject | undefined,
    createRequest: CreateRequest,
    windowMs: number,
    onEnd: OnReleaseEnd,
  ) {
    this.turn = context.router.nextTurn();
    this.#context = context;
    this.#subject = subject;
    this.#createRequest = createRequest;
    this.#deadline = this.#begin + windowMs;
    this.#onEnd = onEnd;
  }

  /** Makes no attempt once the lease has ended, and does not keep the process alive. */
  confineTo(lease: Lease): void {
    this.#lease = lease;
    this.#nextAttempt.isAwaited = false;
  }

  /** Sends the request, unless the time is over. */
  attempt(): void {
    const { router } = this.#context;
    router.stopWaiting(this);
    if (router.closed || this.#lease?.remainingMs === 0) return this.stop();
    const left = this.#deadline - now();
    if (left <= 0) return this.#timeOver();
    const session = this.#choose();
    this.#last = session;
    if (session === undefined) {
      this.#nextAttempt.set(left);
      return router.wait(this);
    }
    this.#silent.add(session);
    this.#effectiveCount += 1;
    this.#nextAttempt.setLimit(Math.min(RELEASE_ATTEMPT_MS, left));
    session.submit(this.#createRequest((outcome) => this.#attemptEnded(session, outcome)));
  }

  /** Moves to the background after at most `ms`, because no caller waits any more. */
  shortenTo(ms: number): void {
    if (this.#done || this.#deadline <= now() + ms) return;
    this.#deadline = now() + ms;
    // Without a connection, the alarm was set for the deadline.
    if (this.#last === undefined) this.#nextAttempt.set(ms);
  }

  /** Makes no more attempts. */
  stop(): void {
    this.#end(undefined);
  }

  /** Prefers a connection without an unanswered attempt. If all have one, avoids only the last connection. */
  #choose(): Session | undefined {
    const { router } = this.#context;
    const session = router.choose(this.#silent);
    if (session === undefined || this.#last === undefined || !this.#silent.has(session)) return session;
    return router.choose(new Set([this.#last]));
  }

  #attemptEnded(session: Session, outcome: Outcome): void {
    this.#silent.delete(session);
    if (this.#done) return;
    if (hadNoEffect(outcome)) this.#effectiveCount -= 1;
    const result = outcome.type === "answered" ? definiteResult(outcome.reply, this.#subject) : undefined;
    if (result !== undefined) this.#end(result);
    // Otherwise, a later attempt is under way.
    else if (session === this.#last) this.#retry();
  }

  /** Makes the next attempt after a pause. */
  #retry(): void {
    const pause = this.#onEnd === undefined ? BACKGROUND_RETRY_PAUSE_MS : this.#retryPause;
    this.#nextAttempt.set(Math.min(pause, this.#deadline - now()));
    this.#retryPause = Math.min(this.#retryPause * 2, RETRY_PAUSE_MS_MAX);
  }

  #timeOver(): void {
    const { backgroundRetries } = this.#context;
    const onEnd = this.#onEnd;
    if (onEnd === undefined || this.#subject === undefined || backgroundRetries.size >= BACKGROUND_RETRY_COUNT_MAX)
      return this.stop();
    backgroundRetries.set(this.#subject, this);
    this.#onEnd = undefined;
    this.#deadline = (this.isOfLongWait ? this.#deadline : this.#begin) + BACKGROUND_RETRY_MS;
    this.#nextAttempt.isAwaited = false;
    this.#retry();
    onEnd(new ReleaseUnconfirmedError(), true);
  }

  #end(result: ReleaseResult | undefined): void {
    this.#done = true;
    this.#nextAttempt.clear();
    this.#context.router.stopWaiting(this);
    if (this.#onEnd === undefined) this.#context.backgroundRetries.delete(this.#subject!);
    else this.#onEnd(result ?? new ReleaseUnconfirmedError(), result === undefined || this.#effectiveCount > 1);
  }
}

function hadNoEffect(outcome: Outcome): boolean {
  return outcome.type === "unsent" || (outcome.type === "answered" && (outcome.reply.op === "M" || isNotServing(outcome.reply)));
}

function definiteResult(reply: Answer, subject: Subject | undefined): ReleaseResult | undefined {
  switch (reply.op) {
    case "R":
    case "G":
      return "released";
    case "N":
      return "not-held";
    case "E":
      if (isNotServing(reply)) return undefined;
      // Only the error of a lock's release reaches a caller.
      return rejected(reply.code, subject !== undefined && "keys" in subject ? quotedKeys(subject.keys) : []);
    default:
      return undefined;
  }
}
