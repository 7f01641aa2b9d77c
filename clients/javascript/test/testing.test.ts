// Tests of what users test their own code with. They need `ticketing-server` on the PATH.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test, type TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import { inspect, promisify } from "node:util";
import { DevProcess } from "../src/dev-process.js";
import { Broker, type BrokerLike, type TicketLike } from "../src/index.js";
import { startServer, type TestServerOptions } from "../src/testing.js";
import { until } from "./support/server.js";

const CLIENT = fileURLToPath(new URL("../../../", import.meta.url));
const TIMES = { wait: 5, lease: 30 };
const STAND_IN_URL = "ticketing://s3cr3t-0123456789@127.0.0.1:1";
const PROGRAM_MS_MAX = 60_000;

function directory(t: TestContext): string {
  const path = mkdtempSync(join(tmpdir(), "ticketing-"));
  t.after(() => rmSync(path, { recursive: true }));
  return path;
}

function write(path: string, text: string): string {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text, { mode: 0o755 });
  return path;
}

/** A script in the place of the server. It notes its process id. */
function standIn(t: TestContext, script: string): { program: string; isRunning: () => boolean } {
  const program = write(join(directory(t), "server"), `#!/bin/sh\necho $$ >"$0.pid"\n${script}\n`);
  const isRunning = (): boolean => {
    const pid = Number(readFileSync(`${program}.pid`, "utf8"));
    try {
      return process.kill(pid, 0);
    } catch {
      return false;
    }
  };
  return { program, isRunning };
}

async function node(args: string[], cwd: string, env = { PATH: process.env.PATH }): Promise<string> {
  return (await promisify(execFile)(process.execPath, args, { cwd, env, timeout: PROGRAM_MS_MAX })).stdout;
}

/** Code of a user. */
async function fence(broker: BrokerLike): Promise<bigint> {
  await using ticket = await broker.acquire("order-1234", TIMES);
  return ticket.token;
}

for (const options of [{}, { nodes: 3, tls: true }] as const) {
  test(`the same program works with ${inspect(options)}, and nothing is left`, async (t) => {
    const { program, isRunning } = standIn(t, 'exec ticketing-server "$@"');
    await using server = await startServer({ ...options, program });
    assert.equal(server.url().startsWith("ticketings://"), "tls" in options);
    process.env.TICKETING_URL = server.url();
    t.after(() => delete process.env.TICKETING_URL);

    await using broker = Broker.fromEnv();
    const ticket = await broker.acquire("order-1234", TIMES);
    assert.ok(ticket.token > 0n);

    assert.equal(ticket.domain.mode, "nodes" in options ? "cluster" : "single");
    await ticket.release();
    const made = server.broker();
    assert.ok((await fence(made)) > ticket.token);
    await server.stop();
    assert.equal(isRunning(), false);
    await assert.rejects(made.ready(0), { code: "Closed" });
    assert.throws(() => server.broker(), { code: "Closed" });
  });
}

test("long holds are allowed if asked", async () => {
  await using server = await startServer({ longHolds: true });
  await using ticket = await server.broker().acquire("import", { ...TIMES, holdMax: 3600 });
  assert.ok(ticket.token > 0n);
});

test("the example of the handbook passes", async () => {
  assert.match(await node(["--test-reporter=tap", "test/programs/handbook.test.mjs"], CLIENT), /^# pass 1$/m);
});

test("a start that fails says why, and leaves no process", async (t) => {
  await assert.rejects(startServer({ program: join(directory(t), "missing") }), /missing cannot be started.*cargo install/);
  await assert.rejects(startServer(standInOptions(t, "echo no such command >&2; exit 2")), /status 2.*\nno such command/);
  const other = standIn(t, `echo ${STAND_IN_URL}; exec sleep 60`);
  await assert.rejects(startServer({ program: other.program }), /another first line than TICKETING_URL=; its standard error:\n$/);
  assert.equal(other.isRunning(), false);
  const slow = standIn(t, 'echo still starting >&2; touch "$0.begun"; exec sleep 60');
  const dev = new DevProcess(slow.program, []);
  await until(() => existsSync(`${slow.program}.begun`), "the start");
  await assert.rejects(dev.ready("", 10), /not ready after 0.01 s.*\nstill starting/);
  assert.equal(slow.isRunning(), false);
  for (const options of [{ nodes: 2 }, { node: 3 }, { tls: "no" }, { program: "" }, null]) {
    await assert.rejects(startServer(options as TestServerOptions), { code: "InvalidInput" });
  }
});

function standInOptions(t: TestContext, script: string): TestServerOptions {
  return { program: standIn(t, script).program };
}

test("later output does not block a server, and one that does not end is killed", async (t) => {
  const flood = "head -c 1000000 /dev/zero";
  const script = `trap '' TERM; echo TICKETING_URL=${STAND_IN_URL}; ${flood}; ${flood} >&2; touch "$0.done"; exec sleep 60`;
  const { program, isRunning } = standIn(t, script);
  const dev = new DevProcess(program, []);
  assert.equal(await dev.ready(""), STAND_IN_URL);
  await until(() => existsSync(`${program}.done`), "the end of the output");
  await dev.stop(10);
  assert.equal(isRunning(), false);
});

test("a test server does not show its token", async (t) => {
  await using server = await startServer(standInOptions(t, `echo TICKETING_URL=${STAND_IN_URL}; read -r _`));
  assert.equal(server.url(), STAND_IN_URL);
  assert.doesNotMatch(inspect(server, { depth: null, showHidden: true, getters: true }) + JSON.stringify(server), /s3cr3t/);
});

test("both module systems find the server's package, and a server that is never stopped ends with the process", async (t) => {
  const [project, elsewhere] = [directory(t), directory(t)];
  for (const part of ["package.json", "dist/esm", "dist/cjs"]) {
    cpSync(join(CLIENT, part), join(project, "node_modules/ticketing-client", part), { recursive: true });
  }
  const start = "startServer().then((server) => console.log(server.url()), (error) => console.log(error.message));";
  const programs = [
    write(join(project, "a.mjs"), `import { startServer } from "ticketing-client/testing"; ${start}`),
    write(join(project, "a.cjs"), `const { startServer } = require("ticketing-client/testing"); ${start}`),
  ];
  const expect = async (says: RegExp): Promise<void> => {
    for (const output of await Promise.all(programs.map((one) => node([one], elsewhere, { PATH: elsewhere })))) {
      assert.match(output, says);
    }
  };
  const install = (where: string, body: string): void => {
    write(join(where, "node_modules/ticketing-server/index.js"), `module.exports = { programPath() { ${body} } };`);
  };
  await expect(/cargo install --locked --path crates\/server/);
  install(project, 'throw new Error("no program for this platform");');
  await expect(/no program for this platform/);
  for (const [port, where] of [project, elsewhere].entries()) {
    const { program } = standIn(t, `echo TICKETING_URL=ticketing://127.0.0.1:${port + 1}; read -r _; echo >>"$0.ended"`);
    install(where, `return ${JSON.stringify(program)};`);
    await expect(new RegExp(`:${port + 1}\n`));
    await until(() => readFileSync(`${program}.ended`, { flag: "a+" }).length === programs.length, "the end of the servers");
  }
});

test("a fake stands where the real broker does", async () => {
  const released: bigint[] = [];
  const ticket: TicketLike = {
    keys: ["order-1234"],
    token: 7n,
    domain: { mode: "single" },
    validBefore: Infinity,
    remainingMs: Infinity,
    signal: new AbortController().signal,
    release: () => Promise.resolve("released"),
    abandon: () => undefined,
    [Symbol.asyncDispose]: () => Promise.resolve(void released.push(ticket.token)),
  };
  const fake: BrokerLike = {
    acquire: () => Promise.resolve(ticket),
    acquireSet: () => Promise.resolve(ticket),
    withLock: async (_key, _options, work) => work(ticket),
  };
  assert.equal(await fence(fake), 7n);
  assert.deepEqual(released, [7n]);
});
