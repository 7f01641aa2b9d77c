// The rule for names that all Ticketing adapters share.

import { createHash } from "node:crypto";
import { TextEncoder } from "node:util";
import { InvalidInputError } from "../errors.js";

export const MARKER_SUFFIX = "#min";
/** Leaves room for the marker's suffix. */
const KEY_SIZE_BYTES_MAX = 124;
/** How much of a longer name stays readable before its hash. */
const HEAD_SIZE_BYTES_MAX = 59;

/**
 * Returns the key of the lock for a name. Space, LF, CR, `%` and `#` are percent-encoded, and a result above 124 bytes is cut
 * and ends with `#` and its SHA-256.
 */
export function lockKey(prefix: string, name: string): string {
  const key = (prefix + name).replace(/[ \n\r%#]/g, (character) => encodeURIComponent(character));
  if (key === "" || /\p{Surrogate}/u.test(key)) {
    throw new InvalidInputError(`lock name ${JSON.stringify(prefix + name)}: it must be valid Unicode and not empty`);
  }
  if (Buffer.byteLength(key) <= KEY_SIZE_BYTES_MAX) return key;
  const { read } = new TextEncoder().encodeInto(key, new Uint8Array(HEAD_SIZE_BYTES_MAX));
  return `${key.slice(0, read)}#${createHash("sha256").update(key).digest("hex")}`;
}

/**
 * Returns a valid key for a name that comes from data, such as a path or a URL, by the rule of all Ticketing adapters. It also
 * changes some valid keys, such as those with `%`. So all programs that lock a key must adopt it together, or they no longer
 * exclude each other.
 *
 * @throws InvalidInputError if the name is empty or not valid Unicode.
 */
export function keyForName(name: string): string {
  if (typeof name !== "string") throw new InvalidInputError(`lock name of type ${typeof name}: it must be a string`);
  return lockKey("", name);
}
