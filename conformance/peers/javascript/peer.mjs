// Takes locks with redlock on ioredis. The contract is conformance/DRIVER.md.

import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import Redis from "ioredis";
import Redlock from "redlock";

const RETRY_PAUSE_MS = 1;

const [port, caFile] = process.argv.slice(2);
const redis = new Redis(Number(port), "127.0.0.1", { tls: caFile && { ca: readFileSync(caFile) } });
const redlock = new Redlock([redis], { retryCount: -1, retryDelay: RETRY_PAUSE_MS, retryJitter: 0 });

for await (const line of createInterface({ input: process.stdin })) {
  const [, tag, callers, count, keys] = line.split(" ");
  const isShared = keys === "shared";
  const waits = [];
  let left = Number(count);
  const caller = async (index) => {
    const resources = [`bench${isShared ? 0 : index}`];
    while (left > 0) {
      left -= 1;
      const asked = isShared && process.hrtime.bigint();
      const lock = await redlock.acquire(resources, 30_000);
      if (isShared) waits.push(process.hrtime.bigint() - asked);
      await lock.release();
    }
  };
  const began = process.hrtime.bigint();
  await Promise.all(Array.from({ length: Number(callers) }, (_, index) => caller(index)));
  process.stdout.write(`${tag} nanoseconds=${process.hrtime.bigint() - began} waits=${waits.join(",")}\n`);
}
await redis.quit();
