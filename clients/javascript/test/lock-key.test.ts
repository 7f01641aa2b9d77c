// Tests of the rule for names.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { lockKey } from "../src/adapters/key.js";
import { InvalidInputError, keyForName } from "../src/index.js";

interface Table {
  case_count: number;
  cases: { id: string; prefix: string; name: string; expect: "ok" | "reject"; key?: string }[];
}

test("keys follow the shared table", () => {
  const table = JSON.parse(readFileSync("../../vectors/inputs/lock-names.json", "utf8")) as Table;
  assert.equal(table.cases.length, table.case_count);
  for (const { id, prefix, name, expect, key } of table.cases) {
    if (expect === "ok") assert.equal(lockKey(prefix, name), key, id);
    else assert.throws(() => lockKey(prefix, name), InvalidInputError, id);
  }
});

test("keyForName takes a name alone, and only a text", () => {
  assert.deepEqual(["uploads/Q3 report.pdf", "5%"].map(keyForName), ["uploads/Q3%20report.pdf", "5%25"]);
  for (const name of ["", undefined, {}]) assert.throws(() => keyForName(name as string), InvalidInputError);
});
