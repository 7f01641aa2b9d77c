// Reads small text files as people save them.

import { closeSync, openSync, readSync } from "node:fs";
import { InvalidInputError } from "./errors.js";

/** Returns the content of a file. `source` names it in errors. */
export function readSmallFile(path: string, sizeBytesMax: number, source: string, remedy: string): Buffer {
  let bytes: Buffer;
  try {
    bytes = readStart(path, sizeBytesMax + 1);
  } catch (cause) {
    const reason = (cause as NodeJS.ErrnoException).code ?? String(cause);
    throw new InvalidInputError(`${source}: it cannot be read (${reason}); ${remedy}`, { cause });
  }
  if (bytes.length <= sizeBytesMax) return bytes;
  const limit = sizeBytesMax < 2 ** 20 ? `${sizeBytesMax / 2 ** 10} KiB` : `${sizeBytesMax / 2 ** 20} MiB`;
  throw new InvalidInputError(`${source}: it is larger than ${limit}; ${remedy}`);
}

/** Converts UTF-16 with a byte order mark, and leaves anything else as it is. */
export function toUtf8(bytes: Uint8Array): Buffer {
  const copy = Buffer.from(bytes);
  const pairs = copy.subarray(0, copy.length - (copy.length % 2));
  if (copy[0] === 0xff && copy[1] === 0xfe) return Buffer.from(pairs.toString("utf16le"));
  if (copy[0] === 0xfe && copy[1] === 0xff) return Buffer.from(pairs.swap16().toString("utf16le"));
  return copy;
}

/** The file may be a pipe or a device, which has no size. */
function readStart(path: string, sizeMax: number): Buffer {
  const file = openSync(path, "r");
  try {
    const bytes = Buffer.allocUnsafe(sizeMax);
    let size = 0;
    while (size < sizeMax) {
      const count = readSync(file, bytes, size, sizeMax - size, null);
      if (count === 0) break;
      size += count;
    }
    return bytes.subarray(0, size);
  } finally {
    closeSync(file);
  }
}
