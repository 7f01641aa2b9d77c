// Runs the tests for Jest, whose exit code does not tell of open handles.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createRequire } from "node:module";
import { test } from "node:test";
import { promisify } from "node:util";

const JEST = createRequire(import.meta.url).resolve("jest/bin/jest");

test("Jest passes, and finds no open handle", async () => {
  const flags = ["--detectOpenHandles", "--json", "--testRegex", "jest\\.cjs$", "--transform", "{}"];
  const { stdout } = await promisify(execFile)(process.execPath, [JEST, ...flags], { cwd: new URL(".", import.meta.url) });
  assert.deepEqual(JSON.parse(stdout).openHandles, []);
});
