// Runs the text for a shell and for systemd. Scripts replace the programs that would change the machine.
"use strict";

const assert = require("node:assert/strict");
const { spawnSync } = require("node:child_process");
const { readFileSync, statSync, writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { test } = require("node:test");
const { DOCS, PROGRAMS, deployment, directory, results, run, standIns, understood } = require("./handbook.cjs");

const page = readFileSync(join(DOCS, "src/deployment.md"), "utf8");
const [, unit] = /^```ini\n([^]*?)^```/m.exec(page);

/** The variables of an environment file, with another directory for the settings. */
const environment = (file, settings) =>
  Object.fromEntries(
    readFileSync(file, "utf8")
      .trimEnd()
      .split("\n")
      .map((line) => line.replaceAll("/etc/ticketing", settings).split(/=(.*)/).slice(0, 2)),
  );

test("every script is sound in any shell", (t) => {
  const file = join(directory(t), "script");
  for (const place of ["shell", "systemd", "docker", "compose"]) {
    for (const count of [1, 3]) {
      const [plain, tls] = [false, true].map((hasTls) => results(place, count, undefined, hasTls));
      const texts = [...plain.parts, ...tls.parts, tls.certificates].map(({ text }) => text);
      for (const text of [...texts, deployment.clientText(tls.plan)]) {
        writeFileSync(file, text);
        run("shellcheck", ["--shell=sh", file]);
      }
    }
  }
});

test("secrets are for their owner alone", (t) => {
  const { env, home } = standIns(t, { "ticketing-server": 'cat "$PWD/token" "$PWD/peer-token"' });
  const { parts, plan } = results("shell", 3);
  assert.equal(run("sh", ["-c", parts[1].text], { env }), `${plan.secrets.token}\n${plan.secrets.peerToken}\n`);
  for (const name of ["", "token", "peer-token"]) {
    assert.equal(statSync(join(home, "ticketing-server-2", name)).mode & 0o077, 0, name);
  }
});

test("systemd's server gets settings that it understands", (t) => {
  const settings = directory(t);
  const { env } = standIns(t, { sudo: 'exec "$@"', systemctl: 'echo "$@"' });
  const { parts, plan } = results("systemd", 3);
  const text = parts[2].text.replaceAll("/etc/ticketing", settings).replaceAll("-g ticketing", `-g ${process.getgid()}`);
  assert.equal(run("sh", ["-c", text], { env }), "enable ticketing-server\nrestart ticketing-server\n");
  for (const name of ["token", "peer-token", "server.env"]) {
    assert.equal(statSync(join(settings, name)).mode & 0o777, 0o640, name);
  }
  const shown = understood(environment(join(settings, "server.env"), settings));
  assert.match(shown, new RegExp(`^fingerprint=${plan.secrets.fingerprints[3]}\nslot=2\n`));
});

test("systemd understands the page's unit", (t) => {
  const file = join(directory(t), "ticketing-server.service");
  writeFileSync(file, unit.replaceAll("/usr/bin/ticketing-server", join(PROGRAMS, "ticketing-server")));
  // It also succeeds if it ignores a line, but then prints a warning.
  const { status, stderr } = spawnSync("systemd-analyze", ["verify", file], { encoding: "utf8" });
  assert.deepEqual({ status, stderr }, { status: 0, stderr: "" });
});

test("a renewed certificate is copied and read", (t) => {
  const { env } = standIns(t, { systemctl: 'echo "$@"' });
  const [settings, lineage] = [directory(t), directory(t)];
  for (const name of ["fullchain.pem", "privkey.pem"]) writeFileSync(join(lineage, name), `new ${name}`);
  const [, hook] = /^```sh\n(#!\/bin\/sh\n[^]*?)^```/m.exec(readFileSync(join(DOCS, "src/tls.md"), "utf8"));
  const text = hook.replaceAll("/etc/ticketing", settings).replaceAll("-g ticketing", `-g ${process.getgid()}`);
  assert.equal(run("sh", ["-c", text], { env: { ...env, RENEWED_LINEAGE: lineage } }), "reload ticketing-server\n");
  assert.equal(readFileSync(join(settings, "cert.pem"), "utf8"), "new fullchain.pem");
  assert.equal(readFileSync(join(settings, "key.pem"), "utf8"), "new privkey.pem");
  assert.equal(statSync(join(settings, "key.pem")).mode & 0o777, 0o640);
});

test("the page's commands make what the unit needs", (t) => {
  const { env } = standIns(t, { sudo: 'echo "$@"' });
  const [, commands] = /^```sh\n(sudo useradd[^]*?)^```/m.exec(page);
  const made = run("sh", ["-c", commands], { env });
  const [, user] = /^User=(.*)$/m.exec(unit);
  const [, settings] = /^EnvironmentFile=-(.*)\/server.env$/m.exec(unit);
  assert.match(made, new RegExp(`^useradd --system --user-group .* ${user}$`, "m"));
  assert.match(made, new RegExp(`^install -d -m 750 -g ${user} ${settings}$`, "m"));
});
