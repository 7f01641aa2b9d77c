// Watches the `AbortSignal`s that callers pass to acquires.

const watched = new WeakMap<AbortSignal, Watchers>();

/**
 * Calls `watcher` when the signal aborts. Returns a function that removes the watcher.
 *
 * Calls often share a signal, and Node.js warns about a leak above ten listeners, so all watchers
 * of a signal share one listener.
 */
export function onAbort(signal: AbortSignal, watcher: () => void): () => void {
  let watchers = watched.get(signal);
  if (watchers === undefined) {
    watchers = new Watchers(signal);
    watched.set(signal, watchers);
  }

  return watchers.add(watcher);
}

class Watchers {
  readonly #signal: AbortSignal;
  readonly #watchers = new Set<() => void>();
  readonly #listener = (): void => {
    for (const watcher of this.#watchers) watcher();
  };

  constructor(signal: AbortSignal) {
    this.#signal = signal;
  }

  add(watcher: () => void): () => void {
    if (this.#watchers.size === 0) this.#signal.addEventListener("abort", this.#listener);
    this.#watchers.add(watcher);
    return () => {
      this.#watchers.delete(watcher);
      // Node.js keeps some signals in memory while they have a listener.
      if (this.#watchers.size === 0) this.#signal.removeEventListener("abort", this.#listener);
    };
  }
}
