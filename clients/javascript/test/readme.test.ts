// Runs the README's retry loop with work that takes a second lock.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { friendly, serve } from "./support/broker.js";

const PACKAGE = new URL("../../../", import.meta.url);
const RUN_MS_MAX = 60_000;
const PAUSE_MS_MIN = 500;
const WORK = 'console.log("charged"); await broker.acquire("second", { wait: 0, lease: 30 });';

test("the retry loop pauses after a failed acquire, and runs its work once", async () => {
  const readme = readFileSync(new URL("README.md", PACKAGE), "utf8");
  const loop = /<!-- run: retry\.mjs.*?```js\n(.*?)```/s.exec(readme)![1]!;
  const program = loop.replace(/console\.log\(`holding.*/, WORK);

  const answer = friendly();
  const attemptTimes: number[] = [];
  const { address } = await serve({
    onRequest(request) {
      const { op, frame, peer, requestId } = request;
      if (frame.includes("second")) peer.reply("T", requestId);
      else if (op === "A" && attemptTimes.push(performance.now()) === 1) peer.reply("T", requestId);
      else answer(request);
    },
  });

  const options = { cwd: PACKAGE, env: { TICKETING_URL: `ticketing://${address}` }, timeout: RUN_MS_MAX };
  const [output, errors] = await new Promise<[string, string]>((resolve) => {
    execFile(process.execPath, ["--input-type=module", "--eval", program], options, (_, ...texts) => resolve(texts));
  });

  assert.equal(output, "charged\n");
  assert.match(errors, /TimeoutError: .*"second"/);
  assert.equal(attemptTimes.length, 2);
  assert.ok(attemptTimes[1]! - attemptTimes[0]! >= PAUSE_MS_MIN);
});
