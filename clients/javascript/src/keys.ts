// Checks keys by the same rules as the server.

import { TextDecoder, types } from "node:util";
import { InvalidInputError } from "./errors.js";
import { KEY_SIZE_BYTES_MAX, SET_KEY_COUNT_MAX } from "./limits.js";

/** A key: 1 to 128 bytes of UTF-8 without space, LF and CR, as text or as bytes. */
export type Key = string | Uint8Array;

const UTF8 = new TextDecoder("utf-8", { fatal: true });
const INVISIBLE = /[\p{Control}\p{Bidi_Control}]/gu;
const SPACE = 0x20;
const LF = 0x0a;
const CR = 0x0d;

/** Checks a key and returns its bytes. */
export function checkedKey(key: Key): Buffer {
  const bytes = keyBytes(key);
  const hasValidSize = bytes.length >= 1 && bytes.length <= KEY_SIZE_BYTES_MAX;
  if (!hasValidSize || bytes.includes(SPACE) || bytes.includes(LF) || bytes.includes(CR)) {
    const start = quoted(bytes.toString("utf8", 0, KEY_SIZE_BYTES_MAX));
    const rule = `a key must be 1 to ${KEY_SIZE_BYTES_MAX} bytes of UTF-8, with no spaces or line breaks`;
    throw new InvalidInputError(
      `key ${start} (${bytes.length} bytes): ${rule}; keyForName turns a name into a valid key`,
    );
  }

  return bytes;
}

/** Checks the keys, sorts them by their bytes and removes duplicates. */
export function checkedKeySet(keys: Iterable<Key>): Buffer[] {
  // A string is iterable too, but each letter would become a key.
  if (
    typeof keys === "string" ||
    types.isUint8Array(keys) ||
    typeof keys?.[Symbol.iterator] !== "function"
  ) {
    throw new InvalidInputError(
      'acquireSet takes an array of keys, such as ["a", "b"]; use acquire for one key',
    );
  }

  const sorted = Array.from(keys, checkedKey).sort((left, right) => Buffer.compare(left, right));
  const unique = sorted.filter((key, index) => index === 0 || !key.equals(sorted[index - 1]!));
  if (unique.length < 1 || unique.length > SET_KEY_COUNT_MAX) {
    throw new InvalidInputError(
      `the key set has ${unique.length} keys; expected 1 to ${SET_KEY_COUNT_MAX} distinct keys`,
    );
  }

  return unique;
}

/** Returns a checked key as text. */
export function keyText(key: Buffer): string {
  return key.toString("utf8");
}

/** Quotes checked keys for a message. */
export function quotedKeys(keys: readonly Buffer[]): string[] {
  return keys.map((key) => quoted(keyText(key)));
}

/** Quotes a text for a message. */
export function quoted(text: string): string {
  return escaped(JSON.stringify(text));
}

/** Escapes control characters, because they could change what a terminal shows. */
export function escaped(text: string): string {
  return text.replace(
    INVISIBLE,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

function keyBytes(key: Key): Buffer {
  if (typeof key === "string") {
    if (!key.isWellFormed()) {
      throw new InvalidInputError("a key must be valid Unicode; this one has a lone surrogate");
    }
    return Buffer.from(key, "utf8");
  }

  if (!types.isUint8Array(key)) {
    throw new InvalidInputError(
      "a key must be a string or a Uint8Array; use acquireSet for several keys",
    );
  }
  try {
    UTF8.decode(key);
  } catch (cause) {
    throw new InvalidInputError("a key must be valid UTF-8", { cause });
  }

  return Buffer.from(key);
}
