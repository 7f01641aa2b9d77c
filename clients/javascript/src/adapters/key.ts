// Turns lock names into keys, in the same way as all other Ticketing adapters.

import { createHash } from "node:crypto";
import { TextEncoder } from "node:util";
import { InvalidInputError } from "../errors.js";

export const MARKER_SUFFIX = "#min";
/** The longest key for a name, which leaves room for `MARKER_SUFFIX`. */
const KEY_SIZE_BYTES_MAX = 124;
/** How many bytes of an overlong name are kept in front of its hash. */
const HEAD_SIZE_BYTES_MAX = 59;

/**
 * Returns the key that the adapters lock for `prefix + name`. Space, LF, CR, `%` and `#` are
 * percent-encoded. A result longer than 124 bytes is shortened by replacing its end with `#` and
 * the SHA-256 hash of the whole result.
 */
export function lockKey(prefix: string, name: string): string {
  const key = (prefix + name).replace(/[ \n\r%#]/g, (character) => encodeURIComponent(character));
  if (key === "" || !key.isWellFormed()) {
    throw new InvalidInputError(
      `lock name ${JSON.stringify(prefix + name)}: it must be valid Unicode and not empty`,
    );
  }

  if (Buffer.byteLength(key) <= KEY_SIZE_BYTES_MAX) return key;
  const { read } = new TextEncoder().encodeInto(key, new Uint8Array(HEAD_SIZE_BYTES_MAX));
  return `${key.slice(0, read)}#${createHash("sha256").update(key).digest("hex")}`;
}

/**
 * Turns a name that comes from data, such as a path or URL, into a valid key by escaping and
 * shortening it. This also changes some valid keys, such as those containing `%`, so all programs
 * that share a key must adopt this function together, or they will no longer exclude each other.
 *
 * @throws InvalidInputError if the name is empty or not valid Unicode.
 */
export function keyForName(name: string): string {
  if (typeof name !== "string") {
    throw new InvalidInputError(`lock name of type ${typeof name}: it must be a string`);
  }
  return lockKey("", name);
}
