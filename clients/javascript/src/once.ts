// An event that happens at most once.

/**
 * A one-time event. It is cheaper than `AbortController`, whose `abort` creates an exception with a
 * stack trace.
 */
export class Once {
  #happened = false;
  readonly #watchers = new Set<() => void>();

  get happened(): boolean {
    return this.#happened;
  }

  /** Fires the event, calling the watchers in the order in which they were added. */
  happen(): void {
    this.#happened = true;
    for (const watcher of this.#watchers) {
      this.#watchers.delete(watcher);
      watcher();
    }
  }

  /** Calls `watcher` when the event fires. Does nothing if it has already fired. */
  watch(watcher: () => void): void {
    if (!this.#happened) this.#watchers.add(watcher);
  }

  unwatch(watcher: () => void): void {
    this.#watchers.delete(watcher);
  }
}
