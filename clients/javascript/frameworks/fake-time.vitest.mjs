// The client under Vitest's fake timers.

import { test, vi } from "vitest";
import tests from "./fake-time.cjs";

const load = async () => {
  vi.useFakeTimers();
  return { ...(await import("../dist/esm/testing.js")), advance: vi.advanceTimersByTime };
};
for (const [name, run] of tests(load)) test(name, run, 60_000);
