// Tests of the errors as objects, which programs also create, such as in their own tests.

import assert from "node:assert/strict";
import { test } from "node:test";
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
