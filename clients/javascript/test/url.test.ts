// Tests of URLs, variables and token files.

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { inspect } from "node:util";
import { Broker, InvalidInputError, type BrokerOptions, type UrlOptions } from "../src/index.js";
import { brokerOptions, targetOfEnvironment, targetOfUrl, type Environment } from "../src/target.js";
import type { Target } from "../src/url.js";
import { friendly, serve, TIMES } from "./support/broker.js";

interface Table {
  secret: string;
  case_count: number;
  cases: { id: string; url?: string; environment?: Environment; expect: string; settings?: object; says?: string[] }[];
}

const TABLE = JSON.parse(readFileSync(new URL("../../../../../vectors/inputs/urls.json", import.meta.url), "utf8")) as Table;
const TOKEN = `${TABLE.secret}-0123456789`;
const SEED = 20_240_607;
const ROUND_COUNT = 2_000;

function assertSecret(value: unknown): void {
  const shown = inspect(value, { depth: null, showHidden: true, getters: true });
  assert.ok(!shown.includes(TABLE.secret), shown);
}

function assertRefused(call: () => unknown, says: readonly string[], note = ""): void {
  const check = (error: unknown): true => {
    assert.ok(error instanceof InvalidInputError, `${note} ${String(error)}`);
    for (const text of says) assert.ok(error.message.includes(text), `${note} "${text}" in ${error.message}`);
    assertSecret(error);
    return true;
  };
  assert.throws(call, check, note);
}

/** In the form of the table. */
function settings({ tokenFile, serverName, ...rest }: Target): unknown {
  const tls = rest.ca === undefined ? rest.tls : "ca";
  return JSON.parse(
    JSON.stringify({ ...rest, tls, token_file: tokenFile, server_name: serverName, isDefaultAddress: undefined }),
  );
}

test("a huge URL or variable is refused by its length", () => {
  const huge = "a".repeat(65_537);
  assertRefused(() => targetOfUrl(huge), ["longer than 65536 bytes"]);
  assertRefused(() => targetOfEnvironment({ TICKETING_ADDRESSES: huge }), ["TICKETING_ADDRESSES: it is longer than 65536 bytes"]);
});

test("every case of the table", () => {
  assert.ok(TABLE.case_count > 0);
  assert.equal(TABLE.cases.length, TABLE.case_count);
  for (const { id, url, environment = {}, ...rest } of TABLE.cases) {
    const parse = (): Target => (url === undefined ? targetOfEnvironment(environment) : targetOfUrl(url));
    if (rest.expect === "ok") assert.deepEqual(settings(parse()), rest.settings, id);
    else assertRefused(parse, rest.says!, id);
  }
});

test(`settings survive their URL, and no fault of a changed URL shows the token (seed ${SEED})`, () => {
  let state = SEED;
  const below = (count: number): number => (state = (state * 48_271) % 0x7fff_ffff) % count;
  const pick = <T>(choices: readonly T[]): T => choices[below(choices.length)]!;
  const characters = Array.from("aZ09:/?#[]@%&=+,.\\\"' \t\nä€🔒");
  const text = (): string => Array.from({ length: 1 + below(12) }, () => pick(characters)).join("");
  const maybe = (): string | undefined => pick([text(), undefined]);
  let refusedCount = 0;
  for (let round = 0; round < ROUND_COUNT; round++) {
    const host = (): string => `${pick(["a.example", "n_1-b", "10.0.0.1", "[::1]", "[fe80::a:1]"])}:${1 + below(65_535)}`;
    const addresses = Array.from({ length: pick([1, 3, 5]) }, host);
    const tls = pick(["off", "system"] as const);
    const fingerprint = addresses.length === 1 ? undefined : Array.from({ length: 64 }, () => below(16).toString(16)).join("");
    const tokenFile = maybe();
    const token = tokenFile === undefined ? TOKEN + text() : undefined;
    const [ca, serverName] = tls === "off" ? [] : [maybe(), maybe()?.replace(/[\s"']/g, "_")];
    const query = Object.entries({ fingerprint, token_file: tokenFile, ca, server_name: serverName })
      .flatMap(([name, value]) => (value === undefined ? [] : `${name}=${encodeURIComponent(value)}`))
      .join("&");
    const user = token === undefined ? "" : `${encodeURIComponent(token)}@`;
    const url = `ticketing${tls === "off" ? "" : "s"}://${user}${addresses.join()}${pick(["?", "/?"])}${query}`;
    assert.deepEqual(targetOfUrl(url), { addresses, tls, fingerprint, token, tokenFile, ca, serverName }, url);

    const at = below(url.length);
    try {
      targetOfUrl(url.slice(0, at) + pick([text(), "", "\ud800", TOKEN]) + url.slice(at + below(20)));
    } catch (error) {
      assert.ok(error instanceof InvalidInputError, String(error));
      assertSecret(error);
      refusedCount += 1;
    }
  }
  assert.ok(refusedCount > ROUND_COUNT / 2);
});

test("token files as people save them", (t) => {
  const directory = mkdtempSync(join(tmpdir(), "ticketing-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const file = join(directory, "token");
  const read = (): unknown => brokerOptions(targetOfEnvironment({ TICKETING_TOKEN_FILE: file }), {}).token;
  assertRefused(read, ["TICKETING_TOKEN_FILE"]);
  const token = `${TOKEN} à`;
  const saved = [token, `${token}\n`, `\ufeff${token}\r\n`, `# new\r \t\r\t"${token}" \rolder`, `'${token}'`];
  for (const content of [...saved, `${token}\n`.padEnd(256 * 1024 - 1)]) {
    writeFileSync(file, content);
    assert.deepEqual(read(), Buffer.from(token));
  }
  const faults = {
    "no token": `\n# ${token}`,
    "6 bytes": TABLE.secret,
    "UTF-16": "a\0",
    "256 KiB": `${token}\n`.padEnd(256 * 1024 + 1),
  };
  for (const [says, content] of Object.entries(faults)) {
    writeFileSync(file, content);
    assertRefused(read, [file, says]);
  }
});

test("a token file gives a token of the server", (t) => {
  const directory = mkdtempSync(join(tmpdir(), "ticketing-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const file = join(directory, "token");
  const read = (): unknown => brokerOptions(targetOfEnvironment({ TICKETING_TOKEN_FILE: file }), {}).token;
  const table = readFileSync(new URL("../../../../../vectors/auth/token-files.json", import.meta.url), "utf8");
  const { cases } = JSON.parse(table) as { cases: { note: string; hex: string; client_outcomes?: string[] }[] };
  assert.ok(cases.some((one) => one.client_outcomes !== undefined));

  for (const { note, hex, client_outcomes: outcomes } of cases) {
    const outcome = outcomes?.[0];
    writeFileSync(file, Buffer.from(hex, "hex"));
    if (outcome === "reject") assertRefused(read, [file], note);
    else if (outcome !== undefined) assert.deepEqual(read(), Buffer.from(outcome, "hex"), note);
  }
});

test("the variables of TLS reach the broker", () => {
  const tls = (environment: Environment): unknown => brokerOptions(targetOfEnvironment(environment), {}).tls;
  assert.equal(tls({}), false);
  assert.deepEqual(tls({ TICKETING_TLS: "insecure" }), { caFile: undefined, serverName: undefined, insecure: true });
  const both = { TICKETING_TLS_CA: "ca.pem", TICKETING_TLS_SERVER_NAME: "locks" };
  assert.deepEqual(tls(both), { caFile: "ca.pem", serverName: "locks", insecure: false });
});

test("a token in the wrong place is not shown", () => {
  const url = `ticketing://${TOKEN}@127.0.0.1:1`;
  for (const options of [url, { addresses: url }, { addresses: [`${TOKEN}@127.0.0.1:1`] }]) {
    assertRefused(() => new Broker(options as BrokerOptions), ["Broker.fromUrl"]);
  }
  assertRefused(() => targetOfUrl(`ticketing://${TOKEN}`), ["without a token"]);
  assertRefused(() => targetOfEnvironment({ TICKETING_ADDRESSES: url }), ["TICKETING_ADDRESSES"]);
  assertRefused(() => Broker.fromUrl(`ticketing://${TABLE.secret}@127.0.0.1:1`), ["6 bytes"]);
  assertRefused(() => Broker.fromUrl(url, { token: TOKEN } as UrlOptions), ['unknown option "token"']);
  assertRefused(() => Broker.fromUrl(undefined as unknown as string), ["string"]);
});

test("a broker from a URL takes locks and options, and shows no token", async (t) => {
  const server = await serve({ token: TOKEN, onRequest: friendly() });
  const events: unknown[] = [];
  const record = (event: unknown): number => events.push(event);
  const listener = { connected: record, acquired: record, acquireFailed: record, released: record };
  const broker = Broker.fromUrl(`ticketing://${TOKEN}@${server.address}`, { listener, pendingCountMax: 1 });
  t.after(() => broker.close());
  const pending = broker.acquire("a", TIMES);
  await assert.rejects(broker.acquire("b", TIMES), { code: "ClientCapacity" });
  const ticket = await pending;
  assert.equal(await ticket.release(), "released");
  await broker.close();
  assert.ok(events.length >= 4);
  assertSecret([broker, ticket, events]);
});

test("neither an error nor its cause shows a secret that was given as a path", () => {
  const secret = "5e".repeat(32);
  const key = `-----BEGIN PRIVATE KEY-----\nM${secret}\n`;
  const mistyped = `${secret}.pem`;

  const paths = { token_file: [secret, key, mistyped, `k8Qz/${secret}`, secret.repeat(100)], ca: [key, mistyped] };
  for (const [parameter, values] of Object.entries(paths)) {
    for (const path of values) {
      const isShown = parameter === "ca" && path === mistyped;
      assert.throws(
        () => Broker.fromUrl(`ticketings://127.0.0.1?${parameter}=${encodeURIComponent(path)}`),
        (error) => error instanceof InvalidInputError && inspect(error).includes(secret) === isShown,
      );
    }
  }
});
