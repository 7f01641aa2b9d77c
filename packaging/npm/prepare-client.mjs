// Builds the JavaScript client into `dist` in the root of the repository. npm and pnpm run this when they install a git URL.

import { execFileSync } from "node:child_process";
import { cpSync, rmSync, writeFileSync } from "node:fs";

const client = "clients/javascript";
execFileSync(process.execPath, ["scripts/build.mjs"], { cwd: client, stdio: "inherit" });
rmSync("dist", { recursive: true, force: true });
for (const format of ["cjs", "esm"]) cpSync(`${client}/dist/${format}`, `dist/${format}`, { recursive: true });
// The package.json in the root has no `type`.
writeFileSync("dist/esm/package.json", '{ "type": "module" }\n');
