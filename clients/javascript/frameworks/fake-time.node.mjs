// The client under the fake timers of node:test: as CommonJS loaded after they are on, and as an ES module loaded before.

import { createRequire } from "node:module";
import { afterEach, mock, test } from "node:test";
import * as loadedBefore from "../dist/esm/testing.js";
import tests from "./fake-time.cjs";

afterEach(() => mock.timers.reset());

const loaders = { after: () => createRequire(import.meta.url)("../dist/cjs/testing.js"), before: () => loadedBefore };
for (const [when, loader] of Object.entries(loaders)) {
  const load = () => {
    mock.timers.enable();
    return { ...loader(), advance: (ms) => mock.timers.tick(ms) };
  };
  for (const [name, run] of tests(load)) test(`loaded ${when}: ${name}`, { timeout: 60_000 }, run);
}
