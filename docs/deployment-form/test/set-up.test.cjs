// What happens when a script is pasted again, fails or is interrupted.
"use strict";

const assert = require("node:assert/strict");
const { once } = require("node:events");
const { mkdirSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } = require("node:fs");
const { createServer } = require("node:net");
const { spawn, spawnSync } = require("node:child_process");
const { join } = require("node:path");
const { test } = require("node:test");
const { deployment, results, run, standIns } = require("./handbook.cjs");

const TOKEN_FILES = { shell: "token", systemd: "token", docker: "secrets/token", compose: "secrets/token" };

/** Notes the setting that a start gets. A start with `grant` then runs the commands in `~/mishap`. */
const START = `echo "$setting" >>~/starts; [ "$setting" != grant ] || . ~/mishap`;

/** A machine whose programs only pretend to start a server. */
const machine = (t) => {
  const { env, home } = standIns(t, {
    "ticketing-server": `. ./server.env; setting=\${4:-$TICKETING_ON_MISSING_STATE}; ${START}`,
    docker: `case "$1 $2" in run*|"compose up") setting=$TICKETING_ON_MISSING_STATE; ${START};; esac`,
    systemctl: `[ "$1" = restart ] || exit 0; . ~/ticketing-server/server.env; setting=$TICKETING_ON_MISSING_STATE; ${START}`,
    sudo: '"$@"',
    install: 'shift 4; /usr/bin/install "$@"',
  });
  const own = join(home, "ticketing-server");
  mkdirSync(own);
  writeFileSync(join(home, "mishap"), "");

  // Like a job, it has its own process group. Like an interactive shell, the outer one survives signals.
  const paste = ({ parts }, shell = "sh") =>
    run("setsid", ["--wait", shell, "-c", `trap : INT HUP\n${parts[0].text.replaceAll("/etc/ticketing", own)}`], { env });
  const starts = () => readFileSync(join(home, "starts"), "utf8").trim().split("\n");
  return { home, own, paste, starts };
};

for (const [place, file] of Object.entries(TOKEN_FILES)) {
  test(`${place}: no text replaces a token that is in use, and only the first may grant`, (t) => {
    const { own, paste, starts } = machine(t);
    const first = results(place, 1);
    paste(first);
    writeFileSync(join(own, file), "rotated");

    paste(first);
    assert.throws(() => paste(results(place, 1)), /already set up/);
    assert.throws(() => paste(deployment.places[place]({ ...first.plan, hasLongHolds: true })), /already set up/);
    assert.equal(readFileSync(join(own, file), "utf8"), "rotated");
    assert.deepEqual(starts(), ["grant", "refuse", ...(place === "shell" ? [] : ["refuse"])]);
  });
}

test("systemd: the settings in the text are safe to copy", () => {
  assert.deepEqual(results("systemd", 1).parts[0].text.match(/^TICKETING_ON_MISSING_STATE=.*/gm), [
    "TICKETING_ON_MISSING_STATE=refuse",
  ]);
});

for (const place of Object.keys(TOKEN_FILES)) {
  test(`${place}: on a replacement machine, the runbook's edit makes the first start wait`, (t) => {
    const { paste, starts } = machine(t);
    const edited = { parts: [{ text: results(place, 1).parts[0].text.replaceAll("grant", "wait") }] };
    paste(edited);
    paste(edited);
    assert.deepEqual([...new Set(starts())], ["wait", "refuse"]);
  });
}

for (const place of ["systemd", "docker", "compose"]) {
  test(`${place}: a first start that fails or is interrupted is followed by one that refuses`, (t) => {
    for (const shell of ["sh", "bash"]) {
      for (const mishap of ["exit 1", "kill -INT 0", "kill -HUP 0"]) {
        const { home, paste, starts } = machine(t);
        writeFileSync(join(home, "mishap"), mishap);
        paste(results(place, 1), shell);
        assert.deepEqual(starts(), ["grant", "refuse"], `${shell}: ${mishap}`);
      }
    }
  });

  test(`${place}: after a paste was killed, the next one refuses`, (t) => {
    const { home, paste, starts } = machine(t);
    const text = results(place, 1);
    writeFileSync(join(home, "mishap"), "kill -KILL 0");
    assert.throws(() => paste(text));
    paste(text);
    assert.deepEqual(starts(), ["grant", "refuse"]);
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
    await once(server.stdout, "data", { signal: AbortSignal.timeout(PATIENCE_MILLISECONDS) });
    action();
  } finally {
    process.kill(-server.pid, "SIGTERM");
    await closed;
  }
};

test("shell: a real server keeps its lock over two missed mounts", async (t) => {
  const { env, home } = standIns(t, {});
  const { port, free } = await busyPort();
  await free();
  const { parts, plan, locks } = results("shell", 1, [`127.0.0.1:${port}`]);
  const [{ text }] = parts;
  const lock = deployment.clientText(plan).replace("ticketing ping", "ticketing lock seat --hold-min 250s -- true");
  await whileServing(text, env, () => run("sh", ["-c", lock], { env }));

  const [state, disk] = [join(home, "ticketing-server/state"), join(home, "disk")];
  renameSync(state, disk);
  mkdirSync(state);
  for (const _ of [1, 2]) assert.match(refusalOf(text, env), /no record of an earlier run/);
  assert.deepEqual(readdirSync(state), []);

  rmSync(state, { recursive: true });
  renameSync(disk, state);
  await whileServing(text, env, () => assert.match(run("sh", ["-c", locks], { env }), /seat#min/));
});

test("shell: a first paste onto a busy port fails, and the next one may not grant", async (t) => {
  const { env } = standIns(t, {});
  const { port, free } = await busyPort();
  const [{ text }] = results("shell", 1, [`127.0.0.1:${port}`]).parts;
  assert.match(refusalOf(text, env), /Address already in use/);
  await free();
  assert.match(refusalOf(text, env), /no record of an earlier run/);
});
