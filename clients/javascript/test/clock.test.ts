// Tests of pauses and alarms.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Alarm, now, pause } from "../src/clock.js";
import { TIMER_DEFER_MS } from "../src/limits.js";
import { Once } from "../src/once.js";

test("a pause does not end early", async () => {
  for (let round = 0; round < 100; round += 1) {
    const ms = 1 + (round % 10) / 10;
    const start = now();
    await pause(ms, new Once());
    assert.ok(now() - start >= ms, `${ms} ms took ${now() - start} ms`);
  }
});

test("a pause ends when its event happens", async () => {
  const end = new Once();
  const paused = pause(60_000, end);
  end.happen();
  await paused;
  await pause(60_000, end);
});

test("a limit rings once and not early, unless it is cleared or set again", async () => {
  const ms = 2 * TIMER_DEFER_MS;
  const start = now();
  const rung: string[] = [];
  const limit = (name: string): Alarm => {
    const alarm = new Alarm(() => rung.push(now() - start >= ms ? name : `${name}, early`));
    alarm.setLimit(ms);
    return alarm;
  };
  limit("kept");
  limit("cleared").clear();
  limit("set again").setLimit(ms);
  const moved = limit("moved");
  moved.set(60_000);
  await pause(2 * ms, new Once());
  await pause(ms, new Once());
  moved.clear();
  assert.deepEqual(rung.sort(), ["kept", "set again"]);
});

test("a limit that has passed during a busy step rings with the next timers, and can clear another", async () => {
  const rung: string[] = [];
  const second = new Alarm(() => rung.push("second"));
  const first = new Alarm(() => {
    rung.push("first");
    second.clear();
  });
  first.setLimit(TIMER_DEFER_MS + 1);
  second.setLimit(TIMER_DEFER_MS + 1);
  const later = new Promise((resolve) => setTimeout(() => resolve([...rung]), 2 * TIMER_DEFER_MS));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3 * TIMER_DEFER_MS);
  assert.deepEqual(await later, ["first"]);
  await pause(TIMER_DEFER_MS, new Once());
  assert.deepEqual(rung, ["first"]);
});
