// Warns when a long wait isn't in any server's queue, so that a wrong address doesn't look like
// normal waiting. BEHAVIOUR.md, "A long wait that no server takes".

import { now } from "./clock.js";
import { NO_CALL } from "./events.js";
import { escaped, quoted } from "./keys.js";
import { NOT_QUEUED_WARNING_MS, WARNING_PAUSE_MS } from "./limits.js";

/** When each broker last warned. */
const warnedAt = new WeakMap<object, number>();

/** Tracks how long one long wait has gone without being queued by a server. */
export class WaitWarning {
  readonly #broker: object;
  readonly #key: string;
  #since = now();

  constructor(broker: object, key: string) {
    this.#broker = broker;
    this.#key = key;
  }

  /** Restarts the delay before a warning, because the request was in a server's queue until now. */
  reset(): void {
    this.#since = now();
  }

  get isDue(): boolean {
    const time = now();
    return (
      time - this.#since >= NOT_QUEUED_WARNING_MS &&
      time - (warnedAt.get(this.#broker) ?? -Infinity) >= WARNING_PAUSE_MS
    );
  }

  emit(cause: Error): void {
    warnedAt.set(this.#broker, now());

    const seconds = Math.floor((now() - this.#since) / 1000);
    const state = `still waiting for ${quoted(this.#key)}, but no server has taken the request for ${seconds} s`;
    // The messages of OpenSSL have line breaks.
    const line = `${state}: ${escaped(cause.message.replaceAll("\n", ""))}`;

    // Node.js calls the program's handlers in a later tick, so they cannot interrupt the caller.
    NO_CALL.runInAsyncScope(() =>
      process.emitWarning(line, { type: "TicketingWarning", code: "TICKETING_WAIT_NOT_TAKEN" }),
    );
  }
}
