// The client in a minified bundle, whose classes are renamed.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { build } from "rolldown";

const input = fileURLToPath(new URL("../dist/esm/index.js", import.meta.url));
const { output } = await build({ input, platform: "node", write: false, output: { minify: true } });
const client = await import(`data:text/javascript,${encodeURIComponent(output[0].code)}`);

test("every error keeps its name", () => {
  assert.notEqual(client.Broker.name, "Broker");
  const names = Object.keys(client).filter((name) => name.endsWith("Error"));
  assert.ok(names.includes("TimeoutError"));
  for (const name of names) assert.equal(new client[name]().name, name);
});

test("a program's subclass keeps its own name", () => {
  class SeatTakenError extends client.TimeoutError {}
  assert.equal(new SeatTakenError().name, "SeatTakenError");
});
