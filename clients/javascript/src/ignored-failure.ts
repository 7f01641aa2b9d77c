// Reports the failure of a promise that a block returned and its caller ignores. Node.js no longer
// does, because waiting for the promise under the lock has marked it as handled.

import { inspect } from "node:util";
import type { Once } from "./once.js";
import { soon } from "./timers.js";

interface Spy {
  /** The promise's real prototype. */
  readonly prototype: object | null;
  isUsed: boolean;
}

/** The promises that are being watched. Several blocks may have returned the same promise. */
const spies = new WeakMap<object, Spy>();

/**
 * Reports `reason`, unless the program uses the rejected `promise` by the end of the event loop's
 * turn in which it is handed over.
 */
export function watchFailure(promise: object, reason: unknown, handedOver: Once): void {
  if (!handedOver.happened)
    return handedOver.watch(() => watchFailure(promise, reason, handedOver));

  const spy = spies.get(promise) ?? spyOn(promise);
  soon(() => {
    if (!spies.delete(promise)) return;

    Reflect.setPrototypeOf(promise, spy.prototype);
    if (!spy.isUsed) report(reason);
  });
}

/** Whether this is a failed promise that a block has just returned, whose prototype is a proxy. */
export function isWatched(value: unknown): boolean {
  return spies.has(value as object);
}

/**
 * Replaces a promise's prototype, to notice when the program handles the promise. Every way to do
 * that reads an inherited property: even `await` reads `constructor`.
 */
function spyOn(promise: object): Spy {
  const spy = { prototype: Reflect.getPrototypeOf(promise), isUsed: false };
  spies.set(promise, spy);

  const get = (target: object, name: string | symbol, receiver: unknown): unknown => {
    // `JSON.stringify` drops the failure, so it doesn't count.
    spy.isUsed ||= typeof name === "string" && name !== "toJSON";
    return Reflect.get(target, name, receiver);
  };
  Reflect.setPrototypeOf(promise, new Proxy(Object.create(spy.prototype) as object, { get }));
  return spy;
}

/**
 * An unhandled rejection would end the process, as many listeners for it do too. That could fail a
 * correct program, because the block may have attached a handler of its own, and no API reveals that.
 */
function report(reason: unknown): void {
  process.emitWarning(
    "a promise that was returned from under a lock has failed, and the caller ignored it; " +
      "await the returned promises",
    { type: "TicketingWarning", code: "TICKETING_WORK_FAILED", detail: inspect(reason) },
  );
}
