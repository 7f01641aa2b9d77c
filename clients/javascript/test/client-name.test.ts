// Tests of the client's name: where it comes from.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { hostname, tmpdir } from "node:os";
import { basename, join } from "node:path";
import { beforeEach, test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { chosenClientName, defaultClientName } from "../src/client-name.js";
import { Broker, InvalidInputError } from "../src/index.js";
import { friendly, serve } from "./support/broker.js";
import { until, type ScriptedServer } from "./support/server.js";

interface Table {
  case_count: number;
  cases: { id: string; value: string; expect: string; name?: string }[];
}

const TABLE_URL = new URL("../../../../../vectors/inputs/client-names.json", import.meta.url);
const SCRIPT = fileURLToPath(new URL("../../../test/programs/script.cjs", import.meta.url));
const REQUIRE_SCRIPT = `require(${JSON.stringify(SCRIPT)})`;
const PROCESS_MS_MAX = 30_000;

beforeEach(() => {
  delete process.env.TICKETING_CLIENT_NAME;
});

function unanswered(): undefined {
  return undefined;
}

async function firstName({ names }: ScriptedServer): Promise<string> {
  await until(() => names.length > 0, "a name");
  return names[0]!.frame.toString("utf8", 20);
}

/** Runs Node.js with the server's address as the last argument. It has to lock and to end, although its name gets no answer. */
async function runNode(...parameters: string[]): Promise<{ name: string; pid: number }> {
  const server = await serve({ onRequest: friendly(), onName: unanswered });
  const ended = promisify(execFile)(process.execPath, [...parameters, server.address], { timeout: PROCESS_MS_MAX });
  await ended;
  return { name: await firstName(server), pid: ended.child.pid! };
}

test("the vectors hold for the variable and for the option, which wins", () => {
  const table = JSON.parse(readFileSync(TABLE_URL, "utf8")) as Table;
  assert.equal(table.cases.length, table.case_count);
  for (const { id, value, expect, name } of table.cases) {
    const check = (source: string, option: string | undefined, variable: string): void => {
      process.env.TICKETING_CLIENT_NAME = variable;
      const isRefusal = (error: unknown): boolean =>
        error instanceof InvalidInputError &&
        error.message.startsWith(source) &&
        error.message.includes("off") &&
        (value === "" || !error.message.includes(value));
      if (expect === "invalid") assert.throws(() => chosenClientName(option), isRefusal, id);
      else assert.equal(chosenClientName(option), name, id);
    };
    check("TICKETING_CLIENT_NAME", undefined, value);
    for (const overridden of ["other", "off", ""]) check("clientName", value, overridden);
  }
});

test("a name must be a string of valid Unicode", () => {
  for (const value of ["a\ud800", false, null, 7]) assert.throws(() => chosenClientName(value as string), InvalidInputError);
  assert.equal(chosenClientName("a\u{1f512}"), "a\u{1f512}");
});

test("every constructor reads the variable and takes the option", async (context) => {
  process.env.TICKETING_CLIENT_NAME = "variable";
  context.after(() => delete process.env.TICKETING_URL);
  for (const clientName of [undefined, "option"]) {
    const constructors: ((address: string) => Broker)[] = [
      (addresses) => new Broker({ addresses, clientName }),
      (address) => Broker.fromUrl(`ticketing://${address}`, { clientName }),
      () => Broker.fromEnv({ clientName }),
    ];
    for (const construct of constructors) {
      const server = await serve({});
      process.env.TICKETING_URL = `ticketing://${server.address}`;
      const broker = construct(server.address);
      assert.equal(await firstName(server).finally(() => broker.close()), clientName ?? "variable");
    }
  }
});

test("the default is host/pid/program, cut between characters", () => {
  const euros = (count: number): string => "€".repeat(count);
  assert.equal(defaultClientName("web-1", 42, "billing.js"), "web-1/42/billing.js");
  assert.equal(defaultClientName("", undefined, undefined), "-/-/-");
  assert.equal(defaultClientName(euros(30), 42, euros(30)), `${euros(21)}/42/${euros(9)}`);
  assert.equal(defaultClientName(`h${euros(30)}`, 42, `p${euros(30)}`), `h${euros(21)}/42/p${euros(9)}`);
  assert.equal(defaultClientName("h", 42, "\u{1f512}".repeat(30)), `h/42/${"\u{1f512}".repeat(22)}`);
});

test("the default names the script", async () => {
  const { name, pid } = await runNode(SCRIPT);
  assert.equal(name, defaultClientName(hostname(), pid, "script.cjs"));
});

test("under pm2, the default names the script, and a child that inherits pm2's variable keeps its own name", async (context) => {
  const folder = await mkdtemp(join(tmpdir(), "ticketing-"));
  context.after(() => rm(folder, { recursive: true }));
  for (const [file, program] of [
    ["ProcessContainer.js", "shop.js"],
    ["ProcessContainerFork.js", "shop.js"],
    ["child.js", "child.js"],
  ] as const) {
    const text = `process.env.pm_exec_path = "/srv/shop.js"; process.title = "shop -ps3cr3t"; ${REQUIRE_SCRIPT}`;
    await writeFile(join(folder, file), text);
    const { name, pid } = await runNode(join(folder, file));
    assert.equal(name, defaultClientName(hostname(), pid, program));
  }
});

test("without a script, the default names the runtime and no argument", async () => {
  const forms = [...["-e", "-p", "-pe", "--print"].map((flag) => [flag, REQUIRE_SCRIPT]), [`--eval=${REQUIRE_SCRIPT}`]];
  for (const flags of forms) {
    const { name, pid } = await runNode(...flags, "/s3cr3t");
    assert.equal(name, defaultClientName(hostname(), pid, basename(process.execPath)), flags[0]);
  }
});

test("a broker works where the variable and the host name cannot be read", async () => {
  const restrict = `
    const deny = () => { throw new Error("permission denied"); };
    require("node:os").hostname = deny;
    process.env = { get TICKETING_CLIENT_NAME() { deny(); } };`;
  const { name, pid } = await runNode("-e", restrict + REQUIRE_SCRIPT, "unused");
  assert.equal(name, `-/${pid}/${basename(process.execPath)}`);
});
