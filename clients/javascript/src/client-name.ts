// The name that operators see for a broker's locks. BEHAVIOUR.md, "Client name".

import { hostname } from "node:os";
import { basename, isAbsolute } from "node:path";
import { InvalidInputError } from "./errors.js";
import { CLIENT_NAME_SIZE_BYTES_MAX, HOST_NAME_SIZE_BYTES_MAX, SETTING_SIZE_BYTES_MAX } from "./limits.js";
import { cleaned } from "./pasted.js";

const VARIABLE = "TICKETING_CLIENT_NAME";
const EVAL_FLAG = /^(?:-e|-p|-pe|--eval|--print)(?:=|$)/;
/** pm2 starts one of these scripts, which loads the program. */
const PM2_WRAPPER = /^ProcessContainer\w*\.js$/;

/** Read when the module loads, because programs shift `process.argv` while they parse it. */
const PROGRAM = unlessDenied(programName);

/** Returns the name from the option, or else from the variable, or else the default. `undefined` means that none is sent. */
export function chosenClientName(option: string | undefined): string | undefined {
  if (option !== undefined) return checkedName(option, "clientName");
  const variable = unlessDenied(() => process.env[VARIABLE]);
  if (variable !== undefined) return checkedName(variable, VARIABLE);
  return defaultClientName(unlessDenied(hostname), process.pid, PROGRAM);
}

export function defaultClientName(host: string | undefined, pid: number | undefined, program: string | undefined): string {
  const name = `${truncated(host || "-", HOST_NAME_SIZE_BYTES_MAX)}/${pid ?? "-"}/${program || "-"}`;
  return truncated(name, CLIENT_NAME_SIZE_BYTES_MAX);
}

/** Never quotes the value, because it may be a token in the wrong place. */
function checkedName(value: unknown, source: string): string | undefined {
  const name = typeof value === "string" && value.length <= SETTING_SIZE_BYTES_MAX ? cleaned(value) : "";
  if (name === "" || Buffer.byteLength(name) > CLIENT_NAME_SIZE_BYTES_MAX || /:\/\/|\p{Surrogate}/u.test(name)) {
    throw new InvalidInputError(
      `${source}: a client name is a string of 1 to ${CLIENT_NAME_SIZE_BYTES_MAX} bytes of UTF-8 and not a URL; ` +
        'give such a name, or "off" to send no name',
    );
  }
  return name.toLowerCase() === "off" ? undefined : name;
}

/** Returns the file name of the script, or that of the runtime if there is no script. */
function programName(): string {
  const path = process.argv[1] ?? "";
  // After `node -e`, this is the first argument, which may be a secret. The path of a script is always absolute.
  const isScript = isAbsolute(path) && !process.execArgv.some((flag) => EVAL_FLAG.test(flag));
  const name = basename(isScript ? path : process.execPath);
  // The variable alone proves nothing, because child processes inherit it.
  return PM2_WRAPPER.test(name) ? basename(process.env.pm_exec_path ?? name) : name;
}

/** A sandbox, or a runtime with permissions, may throw when asked about the process or its machine. */
function unlessDenied(read: () => string | undefined): string | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/** Returns the whole characters that fit into that many bytes of UTF-8. */
function truncated(text: string, sizeBytes: number): string {
  const bytes = Buffer.alloc(sizeBytes);
  return bytes.toString("utf8", 0, bytes.write(text));
}
