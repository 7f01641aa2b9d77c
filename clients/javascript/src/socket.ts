// Waits for the events of a socket.

import type { Socket } from "node:net";
import { startTimer } from "./timers.js";

/** Waits for an event. Rejects if the socket fails or closes, or after `ms`. */
export function waitFor(socket: Socket, event: string, ms: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const cancelLimit = startTimer(
      () => socket.destroy(new Error(`no ${event} within ${ms / 1000} s`)),
      ms,
      true,
    );
    const settle = (action: () => void): void => {
      cancelLimit();
      socket.removeListener(event, onEvent);
      socket.removeListener("close", onClose);
      action();
    };
    const onEvent = (): void => settle(resolve);
    const onClose = (): void => settle(() => reject(socket.errored ?? new Error("closed")));

    socket.once(event, onEvent);
    socket.once("close", onClose);
    if (socket.destroyed) onClose();
  });
}

/** Reads exactly `size` bytes. */
export function readExactly(socket: Socket, size: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const settle = (action: () => void): void => {
      socket.removeListener("readable", attempt);
      socket.removeListener("end", fail);
      socket.removeListener("close", fail);
      action();
    };
    const fail = (): void =>
      settle(() => reject(socket.errored ?? new Error("closed during the handshake")));

    const attempt = (): void => {
      const bytes = socket.read(size) as Buffer | null;
      if (bytes === null) return;
      if (bytes.length === size) settle(() => resolve(bytes));
      else fail();
    };

    socket.on("readable", attempt);
    socket.once("end", fail);
    socket.once("close", fail);
    if (socket.destroyed) fail();
    else attempt();
  });
}
