// The name that operators see for a broker's locks. BEHAVIOUR.md, "Client name".

import { hostname } from "node:os";
import { basename, isAbsolute } from "node:path";
import { InvalidInputError } from "./errors.js";
import {
  CLIENT_NAME_SIZE_BYTES_MAX,
  HOST_NAME_SIZE_BYTES_MAX,
  SETTING_SIZE_BYTES_MAX,
} from "./limits.js";
import { cleaned } from "./pasted.js";

const VARIABLE = "TICKETING_CLIENT_NAME";
const EVAL_FLAG = /^(?:-e|-p|-pe|--eval|--print)(?:=|$)/;
/** pm2 starts one of these scripts, which loads the program. */
const PM2_WRAPPER = /^ProcessContainer\w*\.js$/;

/**
 * The program's name. It is read when this module loads, because programs shift `process.argv`
 * while they parse it.
 */
const PROGRAM = unlessDenied(programName);

/**
 * Returns the client name from the option, the environment variable or the default, in that order.
 * Returns `undefined` if the name is `off`.
 */
export function chosenClientName(option: string | undefined): string | undefined {
  if (option !== undefined) return checkedName(option, "clientName");

  const variable = unlessDenied(() => process.env[VARIABLE]);
  if (variable !== undefined) return checkedName(variable, VARIABLE);

  return defaultClientName(unlessDenied(hostname), process.pid, PROGRAM);
}

export function defaultClientName(
  host: string | undefined,
  pid: number | undefined,
  program: string | undefined,
): string {
  const name = `${truncated(host || "-", HOST_NAME_SIZE_BYTES_MAX)}/${pid ?? "-"}/${program || "-"}`;
  return truncated(name, CLIENT_NAME_SIZE_BYTES_MAX);
}

/** Validates a client name. The error doesn't quote the value, which may be a misplaced token. */
function checkedName(value: unknown, source: string): string | undefined {
  const name =
    typeof value === "string" && value.length <= SETTING_SIZE_BYTES_MAX ? cleaned(value) : "";
  if (
    name === "" ||
    Buffer.byteLength(name) > CLIENT_NAME_SIZE_BYTES_MAX ||
    /:\/\/|\p{Surrogate}/u.test(name)
  ) {
    throw new InvalidInputError(
      `${source}: a client name must be a string of 1 to ${CLIENT_NAME_SIZE_BYTES_MAX} bytes of UTF-8 and not a URL; ` +
        'change it, or use "off" to send no name',
    );
  }

  return name.toLowerCase() === "off" ? undefined : name;
}

/** Returns the file name of the script, or that of the runtime if there is no script. */
function programName(): string {
  const path = process.argv[1] ?? "";
  // With `node -e`, `argv[1]` is an ordinary argument, which may be a secret. Node.js makes a
  // script's path absolute.
  const isScript = isAbsolute(path) && !process.execArgv.some((flag) => EVAL_FLAG.test(flag));
  const name = basename(isScript ? path : process.execPath);

  // Only trust `pm_exec_path` inside pm2's wrapper, because child processes inherit the variable.
  return PM2_WRAPPER.test(name) ? basename(process.env.pm_exec_path ?? name) : name;
}

/**
 * Returns `undefined` if `read` throws, as it may in a sandbox that hides details of the process or
 * machine.
 */
function unlessDenied(read: () => string | undefined): string | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/** Truncates the text to at most `sizeBytes` of UTF-8, without splitting a character. */
function truncated(text: string, sizeBytes: number): string {
  const bytes = Buffer.alloc(sizeBytes);
  return bytes.toString("utf8", 0, bytes.write(text));
}
