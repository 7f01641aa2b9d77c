// Lints all scripts, and runs the text for a shell. The folder `hosts` runs the text for systemd.
"use strict";

const assert = require("node:assert/strict");
const { statSync, writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { test } = require("node:test");
const { deployment, directory, results, run, standIns } = require("./handbook.cjs");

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
