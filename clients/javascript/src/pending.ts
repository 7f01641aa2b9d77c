// Enforces the broker's limit on pending acquires, and queues adapters' calls until there is room.

import { Alarm } from "./clock.js";
import { ClientCapacityError, ClosedError, type TicketingError } from "./errors.js";

/** A call that counts towards the limit. */
export interface PendingCall {
  /** Ends the call because the broker closes. */
  close(): void;
}

type OnTurn = (refusal: TicketingError | undefined) => void;

export class PendingCalls {
  readonly #countMax: number;
  readonly #calls = new Set<PendingCall>();
  /** The calls that are waiting for room, in order of arrival, each with its timeout alarm. */
  readonly #waiting = new Map<OnTurn, Alarm>();

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  get isFull(): boolean {
    return this.#calls.size >= this.#countMax;
  }

  add(call: PendingCall): void {
    this.#calls.add(call);
  }

  delete(call: PendingCall): void {
    this.#calls.delete(call);
    if (this.#waiting.size === 0) return;
    for (const onTurn of this.#waiting.keys()) {
      if (this.isFull) return;
      this.#endWait(onTurn, undefined);
    }
  }

  /**
   * Calls `onTurn` when the number of pending calls drops below the limit. `onTurn` must then call
   * `add` synchronously. If `ms` passes or the broker closes first, `onTurn` gets an error instead.
   */
  waitForTurn(ms: number, onTurn: OnTurn): void {
    const alarm = new Alarm(() => {
      const message = `${this.#countMax} calls are pending on this broker, and this one did not get its turn; raise pendingCountMax`;
      this.#endWait(onTurn, new ClientCapacityError(message));
    });

    this.#waiting.set(onTurn, alarm);
    alarm.setLimit(ms);
  }

  close(): void {
    for (const onTurn of this.#waiting.keys()) this.#endWait(onTurn, new ClosedError());
    for (const call of this.#calls) call.close();
  }

  #endWait(onTurn: OnTurn, refusal: TicketingError | undefined): void {
    this.#waiting.get(onTurn)!.clear();
    this.#waiting.delete(onTurn);
    onTurn(refusal);
  }
}
