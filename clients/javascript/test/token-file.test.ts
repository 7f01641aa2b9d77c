// Tests of reading a token file again. The conformance group `token-file` has the shared rules.

import assert from "node:assert/strict";
import { mkdirSync, mkdtempDisposableSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Broker } from "../src/index.js";
import { friendly, serve, TIMES } from "./support/broker.js";

const NEW_TOKEN = "the-new-client-token";

test("a relative path names the same file after chdir, even with `..` after a link", async () => {
  const { address } = await serve({ token: NEW_TOKEN, onRequest: friendly() });
  using directory = mkdtempDisposableSync(join(tmpdir(), "ticketing-"));
  const file = join(directory.path, "secrets/token");
  mkdirSync(join(directory.path, "secrets/inner"), { recursive: true });
  symlinkSync("secrets/inner", join(directory.path, "link"));
  writeFileSync(file, "the-old-client-token");

  const start = process.cwd();
  process.chdir(directory.path);
  await using broker = Broker.fromUrl(`ticketing://${address}?token_file=link/../token`);
  process.chdir(start);
  writeFileSync(file, NEW_TOKEN);

  assert.equal(await broker.withLock("k", TIMES, () => "held"), "held");
});
