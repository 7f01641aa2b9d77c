// The client under Jest's fake timers.

const tests = require("./fake-time.cjs");

const load = () => {
  jest.useFakeTimers();
  return { ...require("../dist/cjs/testing.js"), advance: jest.advanceTimersByTime };
};
for (const [name, run] of tests(load)) test(name, run, 60_000);
