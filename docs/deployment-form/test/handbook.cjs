// Loads the form's scripts as the handbook does, and runs the texts that they write.
"use strict";

const { spawnSync } = require("node:child_process");
const { webcrypto } = require("node:crypto");
const { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } = require("node:fs");
const { tmpdir } = require("node:os");
const { join } = require("node:path");

const DOCS = join(__dirname, "../..");
/** The directory of `ticketing-server` and `ticketing`. */
const PROGRAMS = process.env.PROGRAMS ?? join(DOCS, "../target/debug");
const VERSION = "1.2.3";

/** Paths below `docs`, in the order of the handbook. */
const scripts = [...readFileSync(join(DOCS, "book.toml"), "utf8").matchAll(/"(deployment-form\/.*\.js)"/g)].map(
  ([, path]) => path,
);

// Browsers have it. Older versions of Node.js have it only in some scopes.
globalThis.crypto ??= webcrypto;
// The last script builds the form, which needs a page.
for (const path of scripts.slice(0, -1)) require(join(DOCS, path));
const { deployment } = globalThis;

/** What the form shows for these answers, with its plan. */
const results = (place, count, typed = deployment.proposed(place, count), hasTls = false) => {
  const image = `registry.example/ticketing-server:${VERSION}`;
  const { nodes, faults } = place === "kubernetes" ? deployment.readPods(image, count) : deployment.readNodes(place, typed);
  if (faults.some(Boolean)) throw new Error(faults.join("\n"));
  const plan = { place, nodes, hasTls, image, version: VERSION, secrets: deployment.newSecrets() };
  return { plan, ...deployment.places[place](plan) };
};

/** A directory that is removed after the test. */
const directory = (test) => {
  const path = mkdtempSync(join(tmpdir(), "deployment-"));
  test.after(() => rmSync(path, { recursive: true }));
  return path;
};

/** A home directory with shell scripts that replace real programs. */
const standIns = (test, programs) => {
  const home = directory(test);
  const path = join(home, "bin");
  mkdirSync(path);
  for (const [name, text] of Object.entries(programs)) {
    writeFileSync(join(path, name), `#!/bin/sh\n${text}\n`);
    chmodSync(join(path, name), 0o755);
  }
  return { home, env: { HOME: home, TMPDIR: home, PATH: `${path}:${PROGRAMS}:${process.env.PATH}` } };
};

/** Runs a program that must succeed, and returns its output. */
const run = (program, args, options = {}) => {
  const { status, stdout, stderr, error } = spawnSync(program, args, { encoding: "utf8", ...options });
  if (error) throw error;
  if (status !== 0) throw new Error(`${program} ended with ${status}:\n${stdout}${stderr}`);
  return stdout;
};

/** How the real server reads these settings. */
const understood = (settings) => run(join(PROGRAMS, "ticketing-server"), ["cluster", "show"], { env: settings });

module.exports = { DOCS, PROGRAMS, VERSION, deployment, directory, results, run, scripts, standIns, understood };
