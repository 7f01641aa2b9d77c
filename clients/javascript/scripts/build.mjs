// Builds ES modules in dist/esm and CommonJS modules in dist/cjs. A current build stays: other checks may be using it.

import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { copyFileSync, existsSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";

const tsc = createRequire(import.meta.url).resolve("typescript/bin/tsc");
const run = (...flags) => execFileSync(process.execPath, [tsc, "-p", "tsconfig.json", ...flags], { stdio: "inherit" });

const sources = readdirSync("src", { recursive: true }).filter((name) => name.endsWith(".ts"));
const inputs = ["package.json", "tsconfig.json", "scripts/build.mjs", ...sources.sort().map((name) => `src/${name}`)];
const hash = createHash("sha256");
for (const input of inputs) hash.update(`${input}\0`).update(readFileSync(input));
const stamp = `dist/built-from-${hash.digest("hex")}`;

if (![stamp, "dist/esm", "dist/cjs"].every(existsSync)) {
  rmSync("dist", { recursive: true, force: true });
  run();
  // The first run has checked the types.
  run("--noCheck", "--module", "commonjs", "--moduleResolution", "bundler", "--outDir", "dist/cjs");
  writeFileSync("dist/cjs/package.json", '{ "type": "commonjs" }\n');
  writeFileSync(stamp, "");
}
// The package needs the licences, which are in the root of the repository.
for (const licence of ["LICENSE-APACHE", "LICENSE-MIT"]) copyFileSync(`../../${licence}`, licence);
