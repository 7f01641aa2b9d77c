// Parses a URL, without I/O. BEHAVIOUR.md, "URL and environment". Errors don't quote the URL,
// because any part of it could be a misplaced token.

import { isIP } from "node:net";
import { InvalidInputError } from "./errors.js";
import { PORT_DEFAULT, PORT_MAX, SETTING_SIZE_BYTES_MAX } from "./limits.js";
import { cleaned, hasBlank, strayHint, withoutOuterBlanks } from "./pasted.js";

/**
 * The connection settings from a URL or the environment. Don't print them, because they may include
 * the client token.
 */
export interface Target {
  /** The servers' addresses, each as `host:port`. */
  readonly addresses: readonly string[];
  /**
   * The TLS mode. `system` verifies certificates against `ca` if that is set, and otherwise against
   * the CAs that Node.js trusts.
   */
  readonly tls: "off" | "system" | "insecure";
  readonly fingerprint?: string | undefined;
  readonly token?: string | undefined;
  readonly tokenFile?: string | undefined;
  readonly ca?: string | undefined;
  readonly serverName?: string | undefined;
}

const PARAMETERS = ["fingerprint", "token_file", "ca", "server_name"];

/** Rejects a URL or environment variable that is too long to be valid. */
export function checkSize(text: string, source: string): void {
  if (text.length <= SETTING_SIZE_BYTES_MAX) return;
  throw invalidInput(
    source,
    `it is longer than ${SETTING_SIZE_BYTES_MAX} bytes; check where its value comes from`,
  );
}

/**
 * Parses a URL. It may be incomplete, because environment variables can supply the rest. `source`
 * is the URL's label in errors.
 */
export function parseUrl(given: string, source: string): Target {
  checkSize(given, source);
  const url = cleaned(given);
  try {
    return parseCleanedUrl(url, source);
  } catch (error) {
    throw error instanceof InvalidInputError
      ? new InvalidInputError(error.message + strayHint(url))
      : error;
  }
}

function parseCleanedUrl(url: string, source: string): Target {
  const scheme = /^ticketing(s?):\/\//i.exec(url);
  if (scheme === null) {
    throw invalidInput(source, "it must begin with ticketing://, or with ticketings:// for TLS");
  }
  if (url.includes("#")) throw invalidInput(source, "it contains a #; escape it as %23");
  if (/[ \p{Control}]/u.test(url)) {
    throw invalidInput(
      source,
      "it contains a space or a control character; remove it, or escape it (a space is %20)",
    );
  }

  const [location, query = ""] = cut(url.slice(scheme[0].length), "?");
  const [authority, path = ""] = cut(location, "/");
  if (path !== "") {
    throw invalidInput(
      source,
      "it contains a path; remove it, or escape any / in the token as %2F",
    );
  }

  const at = authority.lastIndexOf("@");
  if (at === 0) {
    throw invalidInput(source, "the token before the @ is empty; add the token, or remove the @");
  }
  const token = at < 0 ? undefined : decoded(authority.slice(0, at), source, "the token");
  const addresses = parseHosts(authority.slice(at + 1), source);

  const parameters = parseQuery(query, source);
  const tls = scheme[1] === "" ? "off" : "system";
  const tokenFile = parameters.get("token_file");
  const ca = parameters.get("ca");
  const [fingerprint, serverName] = ["fingerprint", "server_name"].map((name) => {
    const value = parameters.get(name);
    return value === undefined ? undefined : cleaned(value);
  });

  if (serverName !== undefined && (serverName === "" || hasBlank(serverName))) {
    throw invalidInput(
      source,
      "server_name is empty or contains whitespace; use a name from the certificate",
    );
  }
  if (tls === "off" && (ca ?? serverName) !== undefined) {
    throw invalidInput(source, "ca and server_name need TLS; start the URL with ticketings://");
  }
  if (token !== undefined && tokenFile !== undefined) {
    throw invalidInput(source, "it contains both a token and token_file; remove one of them");
  }

  return {
    addresses,
    tls,
    fingerprint: parseFingerprint(fingerprint, source),
    token,
    tokenFile,
    ca,
    serverName,
  };
}

/** Returns the addresses, each with its port. */
export function parseHosts(hosts: string, source: string): string[] {
  if (hosts.includes(";")) {
    throw invalidInput(source, "it contains a semicolon between hosts; separate them with commas");
  }
  const addresses = hosts.split(",").map((host) => parseHost(withoutOuterBlanks(host), source));
  if ([1, 3, 5].includes(addresses.length)) return addresses;
  throw invalidInput(
    source,
    `it has ${addresses.length} hosts; expected 1 for a single server, or 3 or 5 for a cluster`,
  );
}

/** Validates a fingerprint, and returns it in lower case. */
export function parseFingerprint(digits: string | undefined, source: string): string | undefined {
  if (digits === undefined || /^[0-9a-f]{64}$/i.test(digits)) return digits?.toLowerCase();
  throw invalidInput(
    source,
    "the fingerprint must be 64 hexadecimal digits, as printed by the server",
  );
}

export function invalidInput(source: string, text: string): InvalidInputError {
  return new InvalidInputError(`${source}: ${text}`);
}

function parseHost(text: string, source: string): string {
  const bracketed = /^(\[([0-9a-f:.]+)\])(?::(.*))?$/is.exec(text);
  const [host, port = String(PORT_DEFAULT)] =
    bracketed === null ? cut(text, ":") : [bracketed[1]!, bracketed[3]];

  if (bracketed === null ? /[[\]]/.test(text) || port.includes(":") : isIP(bracketed[2]!) !== 6) {
    throw invalidInput(
      source,
      `a host is invalid; put IPv6 addresses (and only those) in brackets: [::1]:${PORT_DEFAULT}`,
    );
  }
  if (bracketed === null && !/^[\w.-]+$/.test(host)) {
    throw invalidInput(
      source,
      "a host is missing or invalid; expected an IP address, or a name made of letters, digits, '.', '-' and '_'",
    );
  }
  if (!/^\d+$/.test(port) || Number(port) < 1 || Number(port) > PORT_MAX) {
    throw invalidInput(source, `a port is invalid; expected a number from 1 to ${PORT_MAX}`);
  }

  return `${host}:${Number(port)}`;
}

function parseQuery(query: string, source: string): Map<string, string> {
  const parameters = new Map<string, string>();
  for (const pair of query === "" ? [] : query.split("&")) {
    const [name, value = ""] = cut(pair, "=");
    if (!PARAMETERS.includes(name)) {
      throw invalidInput(
        source,
        `unknown parameter; expected one of ${PARAMETERS.join(", ")}. A token goes before @, with any ? escaped as %3F`,
      );
    }
    if (parameters.has(name)) throw invalidInput(source, `${name} appears twice; remove one`);
    if (value === "") throw invalidInput(source, `${name} is empty; set a value, or remove it`);

    parameters.set(name, decoded(value, source, name));
  }
  return parameters;
}

function decoded(text: string, source: string, part: string): string {
  if (/%(?![0-9a-f]{2})/i.test(text)) {
    throw invalidInput(source, `${part} contains an invalid % escape; write a literal % as %25`);
  }

  const invalid = (): Error =>
    invalidInput(source, `${part} must be UTF-8 with no NUL bytes; check its percent-encoding`);
  if (/%00|\p{Surrogate}/u.test(text)) throw invalid();
  try {
    return decodeURIComponent(text);
  } catch {
    throw invalid();
  }
}

/** Splits a text at the first separator. */
function cut(text: string, separator: string): [string, string | undefined] {
  const index = text.indexOf(separator);
  return index < 0 ? [text, undefined] : [text.slice(0, index), text.slice(index + 1)];
}
