// A run coordinator for node-cron: `ticketing-client/node-cron`.

// eslint-disable-next-line @typescript-eslint/ban-ts-comment
// @ts-ignore An install from git builds the client without node-cron.
import type { RunCoordinator, TaskContext } from "node-cron";
import type { Broker } from "../broker.js";
import { InvalidInputError } from "../errors.js";
import type { Ticket } from "../ticket.js";
import type { Held } from "./held.js";
import { lockKey } from "./key.js";
import { checkFinished, checkHeld, LEASE_SECONDS_DEFAULT, Runs } from "./runs.js";

export { lockKey };

/** About 24 days. */
const MINIMUM_MS_MAX = 2 ** 31 - 1;

export interface CoordinatorOptions {
  /** Longest time of one run: whole seconds, from the lease to 30 days. */
  readonly holdMax: number;
  /** Whole seconds, 1 to 250. A dead process's lock is free within the lease plus an eighth. Default: 30. */
  readonly lease?: number | undefined;
  /** Stands before each name in its key. Default: none. */
  readonly prefix?: string | undefined;
  /** Gets lost holds. Default: `console`. */
  readonly logger?: { error(message: string): void } | undefined;
}

/** Lets one host run each scheduled time of a task. It needs a server that allows long holds. */
export class TicketingCoordinator implements RunCoordinator {
  readonly #runs: Runs;
  readonly #prefix: string;
  /** By node-cron's name of the run. */
  readonly #running = new Map<string, Held>();

  /** @throws InvalidInputError if an option is invalid. */
  constructor(broker: Broker, options: CoordinatorOptions) {
    const { holdMax, lease = LEASE_SECONDS_DEFAULT, prefix = "", logger = console, ...rest } = { ...options };
    const [unknown] = Object.keys(rest);
    if (unknown !== undefined) throw new InvalidInputError(`unknown option "${unknown}": use holdMax, lease, prefix or logger`);
    if (holdMax === undefined) throw new InvalidInputError("holdMax is missing: give the longest time of one run (seconds)");
    this.#runs = new Runs(broker, { lease, holdMax }, logger);
    this.#prefix = prefix;
  }

  /**
   * Returns false if the run goes on somewhere, or began less than `ttlMs` ago. That is the task's `distributedLease`.
   *
   * @throws A `TicketingError` for any other reason not to run, such as `HoldRefusedError`.
   */
  async shouldRun(name: string, ttlMs: number): Promise<boolean> {
    if (!(ttlMs > 0 && ttlMs <= MINIMUM_MS_MAX)) {
      throw new InvalidInputError(`distributedLease ${ttlMs}: it must be above 0 and at most ${MINIMUM_MS_MAX} (milliseconds)`);
    }
    // A run that has lost its hold may still go on in this process.
    if (this.#running.has(name)) return false;
    const held = await this.#runs.begin(lockKey(this.#prefix, name), ttlMs);
    if (held !== undefined) this.#running.set(name, held);
    return held !== undefined;
  }

  async onComplete(name: string): Promise<void> {
    const held = this.#running.get(name);
    this.#running.delete(name);
    await held?.release();
  }

  /**
   * Returns a task that gives `work` the ticket of its run, with the fencing token and a signal that aborts when the hold
   * ends. The task fails with `LeaseEndedError` if that happens before the work has returned.
   */
  task<T>(work: (ticket: Ticket, context: TaskContext) => Promise<T> | T): (context: TaskContext) => Promise<T> {
    return async (context) => {
      const ticket = this.#running.get(`${context.task?.name ?? ""}:${context.date.toISOString()}`)?.ticket;
      if (ticket === undefined) {
        throw new InvalidInputError(
          "the task has no lock; schedule it with distributed: true and this coordinator, and do not call execute()",
        );
      }
      checkHeld(ticket);
      const result = await work(ticket, context);
      checkFinished(result);
      checkHeld(ticket);
      return result;
    };
  }
}
