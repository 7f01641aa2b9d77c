// Maps a cluster's slots to connections. Addresses may be listed in any order, so each node's slot
// is taken from its hello.

import type { Connection } from "./connection.js";
import { ProtocolError } from "./protocol.js";

export class Slots {
  readonly #connections: readonly Connection[];
  /** The connection that had each slot last. */
  readonly #owners = new Map<number, Connection>();
  readonly #greeted = new Set<Connection>();

  constructor(connections: readonly Connection[]) {
    this.#connections = connections;
  }

  owner(slot: number | undefined): Connection | undefined {
    return slot === undefined ? undefined : this.#owners.get(slot);
  }

  /**
   * Records the slot from a connection's hello. Throws if another usable connection already has
   * that slot.
   */
  claim(connection: Connection, slot: number): void {
    this.#greeted.add(connection);
    for (const [former, owner] of this.#owners) {
      if (owner === connection) this.#owners.delete(former);
    }

    const other = this.#owners.get(slot);
    if (other?.session !== undefined) {
      const both = `${other.address} and ${connection.address} both answer as slot ${slot}`;
      throw new ProtocolError(`handshake: ${both}; list the address of each node once`);
    }

    this.#owners.set(slot, connection);
  }

  /**
   * If this slot's node isn't connected, ends the back-off of every connection that may lead to it.
   */
  hurry(slot: number): void {
    const owner = this.#owners.get(slot);
    if (owner?.session !== undefined) return;
    owner?.endBackOff();
    const owners = new Set(this.#owners.values());
    for (const connection of this.#connections) {
      if (!owners.has(connection)) connection.endBackOff();
    }
  }

  /** Returns why the leader in `slot` can't be reached, or `undefined` if it is connected. */
  whyUnreachable(slot: number): string | undefined {
    const atPosition = this.#connections[slot]!;
    const known =
      this.#owners.get(slot) ?? (this.#greeted.has(atPosition) ? undefined : atPosition);
    if (known?.session !== undefined) return undefined;

    const candidates =
      known === undefined
        ? this.#connections.filter(({ session }) => session === undefined)
        : [known];
    const addresses = candidates.map(({ address }) => address).join(" or ");
    return `the leader (slot ${slot}) at ${addresses} cannot be reached: ${candidates.map(({ trouble }) => trouble).join("; ")}`;
  }
}
