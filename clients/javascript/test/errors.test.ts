// Tests of the errors as objects, which programs also create, such as in their own tests.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { test } from "node:test";
import * as client from "../src/index.js";
import {
  ClientCapacityError,
  ClosedError,
  IndeterminateError,
  InsufficientLeaseError,
  ReleaseUnconfirmedError,
} from "../src/index.js";

for (const kind of [ClientCapacityError, ClosedError, IndeterminateError, InsufficientLeaseError, ReleaseUnconfirmedError]) {
  test(`${kind.name} keeps its cause`, () => {
    const cause = new Error("the cause");
    const error = new kind("a message", { cause });
    assert.equal(error.message, "a message");
    assert.equal(error.cause, cause);
  });
}

test("isRetryable agrees with the vectors, also for errors of the other module format", () => {
  const text = readFileSync(new URL("../../../../../vectors/inputs/errors.json", import.meta.url), "utf8");
  const cases = JSON.parse(text) as { error: string; retryable: boolean }[];
  const kindCount = Object.values(client).filter((value) => value.prototype instanceof client.TicketingError).length;
  assert.equal(cases.length, kindCount);
  for (const module of [client, createRequire(import.meta.url)("../../cjs/index.js")]) {
    for (const { error, retryable } of cases) {
      const kind = (module as Record<string, new () => Error>)[`${error}Error`]!;
      assert.equal(client.isRetryable(new kind()), retryable, error);
    }
  }
});

test("isRetryable is false for what the work throws", () => {
  const foreign = Object.assign(new Error("another library's"), { code: "Timeout" });
  for (const thrown of [foreign, "Timeout", undefined, null]) assert.equal(client.isRetryable(thrown), false);
});

test("HoldRefusedError says to drain a server before restarting it", () => {
  assert.equal(
    new client.HoldRefusedError().message,
    "the server does not allow long holds; start it, or every node of a cluster, with --long-holds or " +
      "TICKETING_LONG_HOLDS=true. If a single server has no state directory, drain it before you restart it, " +
      "or a key can have two holders",
  );
});
