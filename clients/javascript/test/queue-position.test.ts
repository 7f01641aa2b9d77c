// Tests of the times in queue position hints.

import assert from "node:assert/strict";
import { test } from "node:test";
import { EnqueueClock } from "../src/queue-position.js";

test("first sendings have distinct times, none of them 0 or after a hint's", () => {
  const clock = new EnqueueClock();
  assert.deepEqual([clock.take(0), clock.take(0), clock.read(0), clock.take(1), clock.read(2)], [1, 2, 2, 1000, 2000]);
});
