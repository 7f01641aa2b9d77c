// What happens when a script is pasted again, or fails.
"use strict";

const assert = require("node:assert/strict");
const { once } = require("node:events");
const { existsSync, mkdirSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } = require("node:fs");
const { createServer } = require("node:net");
const { spawn, spawnSync } = require("node:child_process");
const { join } = require("node:path");
const { test } = require("node:test");
const { freePorts } = require("../../../crates/test-servers/node/ports.cjs");
const { DOCS, deployment, results, run, standIns } = require("./handbook.cjs");

const TOKEN_FILES = { shell: "token", systemd: "token", docker: "secrets/token", compose: "secrets/token" };

/** A machine whose programs do nothing. */
const machine = (t) => {
  const { env, home } = standIns(t, { docker: "", sudo: '"$@"', install: 'shift 4; /usr/bin/install "$@"' });
  const own = join(home, "ticketing-server");
  mkdirSync(own);

  const paste = ({ parts }) => run("sh", ["-c", parts[0].text.replaceAll("/etc/ticketing", own)], { env });
  return { env, own, paste };
};

/** Pastes a text into an interactive shell, which must stay open and unchanged. Returns the text's exit code and output. */
const pasteAtPrompt = (text, env) => {
  const input = `${text}echo "ended with $?"\nfalse\necho still open\n`;
  const { stdout } = spawnSync("bash", ["--norc", "-i"], { env, input, encoding: "utf8", detached: true });
  assert.match(stdout, /still open\n$/);
  return [Number(/^ended with (\d+)$/m.exec(stdout)[1]), stdout];
};

const PAGE = readFileSync(join(DOCS, "src/deployment.md"), "utf8");
/** The command of "Change or start over" that puts the old certificates aside. */
const [, PUT_ASIDE] = /`(mv [^`]*ticketing-certificates[^`]*)`/.exec(PAGE) ?? [];
/** The commands of "Change or start over" that delete files. */
const DELETIONS = Array.from(PAGE.matchAll(/`(rm [^`]*)`/g), ([, command]) => command);

test("kubernetes: a new set-up never gets the certificate of an old one", (t) => {
  const kubectl = `case "$1 $2" in
    "create secret") [ ! -e ~/secret ] && cp -R "$6" ~/secret ;;
    "describe secret") ls ~/secret ;;
    "create --filename") cat >~/objects ;;
  esac`;
  const { env, home } = standIns(t, { kubectl });
  const [old, next] = [1, 2].map(() => results("kubernetes", 1, undefined, true));
  run("sh", ["-c", old.certificates.text], { env });

  assert.match(pasteAtPrompt(next.certificates.text + next.parts[0].text, env)[1], /made for other secrets/);
  rmSync(join(home, "secret"), { recursive: true });
  assert.equal(pasteAtPrompt(next.certificates.text, env)[0], 1);
  assert.ok(!existsSync(join(home, "secret")) && !existsSync(join(home, "objects")));

  assert.equal(pasteAtPrompt(`${PUT_ASIDE}\n${next.certificates.text}${next.parts[0].text}`, env)[0], 0);
  assert.ok(existsSync(join(home, "objects")));
});

for (const [place, file] of Object.entries(TOKEN_FILES)) {
  test(`${place}: no text replaces a token that is in use`, (t) => {
    const { own, paste } = machine(t);
    const first = results(place, 1);
    paste(first);
    writeFileSync(join(own, file), "rotated");

    paste(first);
    assert.throws(() => paste(results(place, 1)), /already set up/);
    assert.throws(() => paste(deployment.places[place]({ ...first.plan, hasLongHolds: true })), /already set up/);
    assert.equal(readFileSync(join(own, file), "utf8"), "rotated");
  });

  test(`${place}: a new set-up never gets the certificate of an old one`, (t) => {
    const { env, own } = machine(t);
    // The containers' script calls `install` without a group.
    if (file !== "token") rmSync(join(env.HOME, "bin/install"));
    const [old, next] = [1, 2].map(() => results(place, 1, ["locks.example"], true));
    const text = (next.certificates.text + next.parts[0].text).replaceAll("/etc/ticketing", own);
    const installed = join(own, file.replace("token", "cert.pem"));
    run("sh", ["-c", old.certificates.text], { env });

    const [code, output] = pasteAtPrompt(text, env);
    assert.ok(code === 1 && !existsSync(installed) && !existsSync(join(own, file)), output);
    assert.match(output, /made for other secrets/);

    assert.equal(pasteAtPrompt(`${PUT_ASIDE}\n${text}`, env)[0], 0);
    assert.deepEqual(readFileSync(installed), readFileSync(join(env.HOME, "ticketing-certificates/slot-0/cert.pem")));
  });

  test(`${place}: only a single server has \`init\`, and no other text lets it start on an empty directory`, () => {
    const [single, cluster] = [1, 3].map((count) => results(place, count));
    assert.match(single.init, /^[^\n;&|()]* init( --state-dir \S+)?\n$/);
    assert.equal(cluster.init, undefined);

    for (const text of [single.start, ...[...single.parts, ...cluster.parts].map(({ text }) => text)]) {
      assert.doesNotMatch(text, /\binit\b|missing.state/i);
    }
  });
}

/** A port that is in use until `free` is called. */
const busyPort = async () => {
  const listener = createServer().listen(0, "127.0.0.1");
  await once(listener, "listening");
  return { port: listener.address().port, free: () => once(listener.close(), "close") };
};

const PATIENCE_MILLISECONDS = 60_000;

/** Pastes a text that must fail, and returns its errors. */
const refusalOf = (text, env) => {
  const { status, stderr } = spawnSync("sh", ["-c", text], { env, encoding: "utf8", timeout: PATIENCE_MILLISECONDS });
  assert.equal(status, 1, stderr);
  return stderr;
};

/** Pastes a text that must start a server, and runs `action` meanwhile. */
const whileServing = async (text, env, action) => {
  const server = spawn("sh", ["-c", text], { env, detached: true, stdio: ["ignore", "pipe", "ignore"] });
  const closed = once(server, "close");
  try {
    const [line] = await once(server.stdout, "data", { signal: AbortSignal.timeout(PATIENCE_MILLISECONDS) });
    assert.match(String(line), /^ticketing-server listening/);
    await action();
  } finally {
    process.kill(-server.pid, "SIGTERM");
    await closed;
  }
};

test("shell: a real server keeps its lock over two missed mounts", async (t) => {
  const { env, home } = standIns(t, {});
  const { port, free } = await busyPort();
  await free();
  const { parts, init, start, plan, locks } = results("shell", 1, [`127.0.0.1:${port}`]);
  const lock = deployment.clientText(plan).replace("ticketing ping", "ticketing lock seat --hold-min 250s -- true");
  run("sh", ["-ec", parts[0].text + init], { env });
  await whileServing(start, env, () => run("sh", ["-c", lock], { env }));

  const [state, disk] = [join(home, "ticketing-server/state"), join(home, "disk")];
  renameSync(state, disk);
  mkdirSync(state);
  for (const _ of [1, 2]) assert.match(refusalOf(parts[0].text + start, env), /no record of an earlier run/);
  assert.deepEqual(readdirSync(state), []);

  rmSync(state, { recursive: true });
  renameSync(disk, state);
  await whileServing(start, env, () => assert.match(run("sh", ["-c", locks], { env }), /seat#min/));
});

test("shell: on a replacement machine, `--wait` makes the server wait", async (t) => {
  const { env } = standIns(t, {});
  const { port, free } = await busyPort();
  await free();
  const { parts, init, start, status } = results("shell", 1, [`127.0.0.1:${port}`]);

  run("sh", ["-ec", `${parts[0].text}${init.trim()} --wait`], { env });
  await whileServing(start, env, () => {
    assert.match(run("sh", ["-c", `! ${status}`], { env }), /^waiting_for the predecessor's leases/m);
  });
});

test("shell: a first start on a busy port fails, and can be repeated", async (t) => {
  const { env } = standIns(t, {});
  const { port, free } = await busyPort();
  const { parts, init, start, plan } = results("shell", 1, [`127.0.0.1:${port}`]);
  assert.match(refusalOf(parts[0].text + init + start, env), /Address already in use/);
  await free();

  const lock = deployment.clientText(plan).replace("ticketing ping", "ticketing lock seat -- echo sold");
  await whileServing(start, env, () => assert.match(run("sh", ["-c", lock], { env }), /^sold$/m));
});

test("shell: a cluster on one machine, and its client, can start over", async (t) => {
  const { env } = standIns(t, {});
  const addresses = (await freePorts()).map((port) => `127.0.0.1:${port}`);
  const whileAllServe = ([node, ...others], action) =>
    node ? whileServing(node.text, env, () => whileAllServe(others, action)) : action();

  for (const _ of [1, 2]) {
    const { parts, plan, status } = results("shell", 3, addresses);
    const lock = deployment.clientText(plan).replace("ticketing ping", "ticketing lock seat -- echo sold");
    await whileAllServe(parts, () => {
      const options = { env, timeout: PATIENCE_MILLISECONDS };
      run("sh", ["-c", `${status} --wait-ready`], options);
      assert.equal(run("sh", ["-c", lock], options).trim().split("\n").at(-1), "sold");
      run("sh", ["-c", status.replace("status", "drain")], options);
    });

    run("sh", ["-ec", DELETIONS.join("\n")], { env });
  }
});
