// The settings of a broker from a URL or from the environment. BEHAVIOUR.md, "URL and environment".

import { InvalidInputError } from "./errors.js";
import { PORT_DEFAULT } from "./limits.js";
import {
  checkUrlOptions,
  IS_DEFAULT_ADDRESS,
  isLoopback,
  TOKEN_PATH,
  type TargetOptions,
  type UrlOptions,
} from "./options.js";
import { cleaned } from "./pasted.js";
import { pathToReadAgain, readToken } from "./token-file.js";
import {
  checkSize,
  invalidInput,
  parseFingerprint,
  parseHosts,
  parseUrl,
  type Target,
} from "./url.js";

export type Environment = Readonly<Record<string, string | undefined>>;

/** A target that may have the default address, because the environment has none. */
type FoundTarget = Target & { readonly isDefaultAddress?: boolean };

/** The settings from environment variables other than `TICKETING_URL`. */
type Variables = { readonly [Name in keyof Target]-?: Target[Name] | undefined };

const URL_VARIABLE = "TICKETING_URL";
const VARIABLES = {
  addresses: "TICKETING_ADDRESSES",
  fingerprint: "TICKETING_FINGERPRINT",
  token: "TICKETING_TOKEN",
  tokenFile: "TICKETING_TOKEN_FILE",
  tls: "TICKETING_TLS",
  ca: "TICKETING_TLS_CA",
  serverName: "TICKETING_TLS_SERVER_NAME",
} as const;

export function targetOfUrl(url: string): Target {
  if (typeof url !== "string") {
    throw new InvalidInputError('the URL must be a string, such as "ticketing://127.0.0.1"');
  }
  return complete(parseUrl(url, "URL"), "URL");
}

export function targetOfEnvironment(environment: Environment): FoundTarget {
  const text = variable(environment, URL_VARIABLE);
  const url = text === undefined ? undefined : parseUrl(text, URL_VARIABLE);
  const given = readVariables(environment);

  const name = url === undefined ? undefined : contradiction(url, given);
  if (name !== undefined) {
    throw new InvalidInputError(
      `${VARIABLES[name]} contradicts ${URL_VARIABLE}; remove one of them`,
    );
  }

  const target: Target = {
    addresses: url?.addresses ?? given.addresses ?? [`127.0.0.1:${PORT_DEFAULT}`],
    tls: url?.tls ?? given.tls ?? (given.ca === undefined ? "off" : "system"),
    fingerprint: url?.fingerprint ?? given.fingerprint,
    token: url?.token ?? given.token,
    tokenFile: url?.tokenFile ?? given.tokenFile,
    ca: url?.ca ?? given.ca,
    serverName: url?.serverName ?? given.serverName,
  };

  if (target.tls === "off" && target.serverName !== undefined) {
    throw invalidInput(
      VARIABLES.serverName,
      `it needs TLS; set ${VARIABLES.tls} or ${VARIABLES.ca}, or remove it`,
    );
  }
  return {
    ...complete(target, url === undefined ? VARIABLES.addresses : URL_VARIABLE),
    isDefaultAddress: url === undefined && given.addresses === undefined,
  };
}

/** Combines a target with the caller's options, reading the token file if there is one. */
export function brokerOptions(target: FoundTarget, options: UrlOptions): TargetOptions {
  checkUrlOptions(options);
  const { addresses, fingerprint, tokenFile, ca: caFile, serverName } = target;
  const token = tokenFile === undefined ? target.token : readToken(tokenFile);
  const tls = target.tls !== "off" && { caFile, serverName, insecure: target.tls === "insecure" };

  const { pendingCountMax, listener, clientName } = options;
  return {
    addresses,
    fingerprint,
    token,
    tls,
    pendingCountMax,
    listener,
    clientName,
    [IS_DEFAULT_ADDRESS]: target.isDefaultAddress === true,
    [TOKEN_PATH]: tokenFile === undefined ? undefined : pathToReadAgain(tokenFile),
  };
}

/**
 * Checks that the target's fingerprint and token suit its addresses. The broker checks this too,
 * but its error may quote the host, which could be a misplaced token.
 */
function complete(target: Target, source: string): Target {
  const isCluster = target.addresses.length > 1;
  if (isCluster && target.fingerprint === undefined) {
    throw invalidInput(
      source,
      "a cluster needs a fingerprint; use the one that `ticketing-server cluster new` printed",
    );
  }
  if (!isCluster && target.fingerprint !== undefined) {
    throw invalidInput(source, "a single server has no fingerprint; remove it, or list all nodes");
  }

  const hosts = target.addresses.map((address) => address.replace(/^\[|\]?:\d+$/g, ""));
  if ((target.token ?? target.tokenFile) === undefined && !hosts.every(isLoopback)) {
    throw invalidInput(
      source,
      "a remote host cannot be used without a token: set the server's client token; only loopback addresses work without one",
    );
  }

  return target;
}

function readVariables(environment: Environment): Variables {
  const setting = (name: string): string | undefined => variable(environment, name, cleaned);

  const hosts = setting(VARIABLES.addresses);
  const tls = setting(VARIABLES.tls)?.toLowerCase();
  if (tls !== undefined && tls !== "off" && tls !== "system" && tls !== "insecure") {
    throw invalidInput(VARIABLES.tls, "it must be off, system or insecure");
  }

  const given: Variables = {
    addresses: hosts === undefined ? undefined : parseHosts(hosts, VARIABLES.addresses),
    tls,
    fingerprint: parseFingerprint(setting(VARIABLES.fingerprint), VARIABLES.fingerprint),
    token: variable(environment, VARIABLES.token),
    tokenFile: variable(environment, VARIABLES.tokenFile),
    ca: variable(environment, VARIABLES.ca),
    serverName: setting(VARIABLES.serverName),
  };

  const refuseBoth = (one: keyof Target, other: keyof Target): void => {
    if (given[one] === undefined || given[other] === undefined) return;
    throw new InvalidInputError(
      `${VARIABLES[one]} and ${VARIABLES[other]} are both set; remove one of them`,
    );
  };
  refuseBoth("token", "tokenFile");
  refuseBoth("tls", "ca");

  return given;
}

function variable(
  environment: Environment,
  name: string,
  clean = (text: string): string => text,
): string | undefined {
  const text = environment[name];
  checkSize(text ?? "", name);

  const value = text === undefined ? undefined : clean(text);
  if (value === "") throw invalidInput(name, "it is empty; set a value, or remove the variable");
  if (name !== URL_VARIABLE && name !== VARIABLES.token && value?.includes("://") === true) {
    throw invalidInput(name, `it is a URL; set ${URL_VARIABLE} instead`);
  }

  return value;
}

/** Returns a setting whose variable contradicts the URL. */
function contradiction(url: Target, given: Variables): keyof Target | undefined {
  const differs = (name: keyof Target): boolean =>
    url[name] !== undefined && url[name] !== given[name];
  const sorted = (addresses: readonly string[] = []): string => addresses.toSorted().join();
  const bare = (token = ""): string => token.replace(/\r\n$|[\r\n]$/, "");

  const conflicts: Record<keyof Target, boolean> = {
    addresses: sorted(url.addresses) !== sorted(given.addresses),
    fingerprint: differs("fingerprint"),
    token:
      url.tokenFile !== undefined ||
      (url.token !== undefined && bare(url.token) !== bare(given.token)),
    tokenFile: url.token !== undefined || differs("tokenFile"),
    tls: url.ca !== undefined || differs("tls"),
    ca: url.tls === "off" || differs("ca"),
    serverName: url.tls === "off" || differs("serverName"),
  };

  return (Object.keys(conflicts) as (keyof Target)[]).find(
    (name) => given[name] !== undefined && conflicts[name],
  );
}
