// Tests the npm package `ticketing-server` that is installed in the working directory.

import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, cpSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { test } from "node:test";

const require = createRequire(resolve("package.json"));
const { version, scripts } = require("ticketing-server/package.json");
const PLATFORM = `ticketing-server-${process.platform}-${process.arch}`;
const LIMIT = { timeout: 60_000 };

/**
 * Copies the package beside a platform's package, whose programs are this shell script.
 *
 * @param {import("node:test").TestContext} t
 * @param {string} script
 * @returns {{ command: string, platform: string }} The command's file, and the folder of the platform's package.
 */
function standIn(t, script) {
  const folder = mkdtempSync(join(tmpdir(), "launcher-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const [launcher, platform] = ["ticketing-server", PLATFORM].map((name) => join(folder, "node_modules", name));
  cpSync(realpathSync("node_modules/ticketing-server"), launcher, { recursive: true });
  mkdirSync(join(platform, "bin"), { recursive: true });
  writeFileSync(join(platform, "package.json"), JSON.stringify({ version }));
  writeFileSync(join(platform, "bin/ticketing"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return { command: join(launcher, "bin/ticketing.js"), platform };
}

/**
 * @param {string[]} words
 * @param {RegExp} message
 */
function assertRefused(words, message) {
  const { status, stdout, stderr } = spawnSync(process.execPath, words, { encoding: "utf8", env: {} });
  assert.deepEqual([status, stdout], [127, ""]);
  assert.match(stderr, message);
  assert.equal(stderr.trim().split("\n").length, 1, stderr);
}

test("programPath gives the native programs, also to an ES module, and no script has installed them", () => {
  const { programPath } = require("ticketing-server");
  for (const name of ["ticketing-server", "ticketing"]) {
    assert.equal(readFileSync(programPath(name)).toString("latin1", 1, 4), "ELF");
    const { stdout } = spawnSync(`node_modules/.bin/${name}`, ["--version"], { encoding: "utf8" });
    assert.ok(stdout.startsWith(`${name} ${version} (`), stdout);
  }
  assert.throws(() => programPath("../other"), /it has ticketing-server and ticketing/);
  const module = 'import { programPath } from "ticketing-server"; console.log(programPath("ticketing"))';
  const { stdout } = spawnSync(process.execPath, ["--input-type=module", "--eval", module], { encoding: "utf8" });
  assert.equal(stdout.trim(), programPath("ticketing"));
  assert.equal(scripts, undefined);
});

for (const stop of ["SIGTERM", "input"]) {
  test(`the real server stops gracefully on ${stop}`, LIMIT, async (t) => {
    const child = spawn("node_modules/.bin/ticketing-server", ["dev", "--stop-with-input"]);
    t.after(() => child.stdin.destroy());
    assert.match(String(await once(child.stdout, "data")), /^TICKETING_URL=/);
    if (stop === "input") child.stdin.end();
    else child.kill(/** @type {NodeJS.Signals} */ (stop));
    assert.deepEqual(await once(child, "exit"), [0, null]);
  });
}

test("the real server stops gracefully on SIGINT", LIMIT, async () => {
  const child = spawn("node_modules/.bin/ticketing-server", ["dev"]);
  await once(child.stdout, "data");
  child.kill("SIGINT");
  assert.deepEqual(await once(child, "exit"), [0, null]);
});

test("a test server survives a Ctrl-C that its owner survives", LIMIT, async (t) => {
  const owner = spawn("sh", ["-c", "trap : INT; node_modules/.bin/ticketing-server dev --stop-with-input; true"], { detached: true });
  t.after(() => owner.stdin.destroy());
  const [url] = /ticketing:\S+/.exec(String(await once(owner.stdout, "data"))) ?? [""];
  process.kill(-Number(owner.pid), "SIGINT");
  const { status, stderr } = spawnSync("node_modules/.bin/ticketing", ["ping", "--url", url], { encoding: "utf8" });
  assert.equal(status, 0, stderr);
});

test("the settings in a pipe are read or refused, and never lost", () => {
  const script = "echo TICKETING_MAX_KEYS=0 | node_modules/.bin/ticketing-server check --listen 127.0.0.1:0 --env-file /dev/stdin";
  const { status, stderr } = spawnSync("sh", ["-c", script], { encoding: "utf8" });
  assert.notEqual(status, 0);
  assert.match(stderr, /Node.js has already read this pipe|TICKETING_MAX_KEYS/);
});

for (const victim of ["caller", "launcher"]) {
  test(`dev ends when its ${victim} is killed`, LIMIT, async (t) => {
    const script = `${victim === "launcher" ? "exec " : ""}node_modules/.bin/ticketing-server --log off dev; true`;
    const child = spawn("sh", ["-c", script], { detached: true, stdio: ["ignore", "pipe", "ignore"] });
    let isOver = false;
    t.after(() => isOver || process.kill(-Number(child.pid), "SIGKILL"));
    await once(child.stdout, "data");
    child.kill("SIGKILL");
    // The pipe closes with the last process that has it.
    await once(child.stdout.resume(), "end");
    isOver = true;
  });
}

test("arguments, variables, streams and the exit code pass unchanged", (t) => {
  const { command } = standIn(t, 'printf "[%s]" "$@" "$NAME"; cat >&2; exit 78');
  const options = { input: "input", env: { PATH: process.env.PATH, NAME: "value" } };
  const { status, stdout, stderr } = spawnSync(command, ["a b", "", "--version", "$x"], options);
  assert.deepEqual([status, String(stdout), String(stderr)], [78, "[a b][][--version][$x][value]", "input"]);
});

for (const signal of ["HUP", "INT", "QUIT", "TERM", "USR1", "USR2"]) {
  test(`SIG${signal} reaches the program`, LIMIT, async (t) => {
    const child = spawn(standIn(t, `trap 'kill $!; exit 42' ${signal}; sleep 60 & echo ready; wait`).command);
    await once(child.stdout, "data");
    child.kill(/** @type {NodeJS.Signals} */ (`SIG${signal}`));
    assert.deepEqual(await once(child, "exit"), [42, null]);
  });
}

test("the command dies of the signal that has ended the program", (t) => {
  for (const signal of ["INT", "KILL"]) {
    assert.equal(spawnSync(standIn(t, `kill -${signal} $$`).command).signal, `SIG${signal}`);
  }
});

test("what is missing is named, with the remedy", (t) => {
  const { command, platform } = standIn(t, "exit 0");
  const elsewhere = 'data:text/javascript,Object.defineProperty(process,"arch",{value:"s390x"})';
  assertRefused(["--import", elsewhere, command], /no programs for linux-s390x, only for .*darwin-arm64.*from source/);
  chmodSync(join(platform, "bin/ticketing"), 0o644);
  assertRefused([command], /permission denied.*bin\/ticketing/);
  writeFileSync(join(platform, "package.json"), '{ "version": "0.0.0" }');
  assertRefused([command], new RegExp(`has version 0.0.0; install ${PLATFORM}@${version}`));
  rmSync(platform, { recursive: true });
  assertRefused([command], new RegExp(`${PLATFORM} with the programs is missing; .* optional dependencies`));
});
