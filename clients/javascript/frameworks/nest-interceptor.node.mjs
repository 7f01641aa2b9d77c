// A Nest interceptor that locks a seat. It needs the built helpers of the client's tests.

import "reflect-metadata";
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Controller, Module, Post } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { lastValueFrom, of } from "rxjs";
import { startServer } from "../dist/test/test/support/real-server.js";

const PATIENCE_MS = 60_000;
const BUYER_COUNT = 4;
const PAYMENT_MS = 50;

const README = readFileSync(new URL("../README.md", import.meta.url), "utf8");
const REMEDY = /```js\n(async intercept.*?)```/s.exec(README)[1];

/**
 * Starts a shop with one seat, whose buyers wait for `pay` between the check and the sale. Returns a
 * function that tries to buy the seat, and the warnings and logged errors so far.
 */
async function startShop(t, interceptor, pay) {
  const warnings = [];
  const record = (warning) => warnings.push(warning);
  process.on("warning", record);
  t.after(() => process.off("warning", record));

  let isSold = false;
  class Seats {
    async buy() {
      if (isSold) return { isYours: false };
      await pay();
      isSold = true;
      return { isYours: true };
    }
  }
  Post(":seat")(Seats.prototype, "buy", Object.getOwnPropertyDescriptor(Seats.prototype, "buy"));
  Controller()(Seats);
  class Shop {}
  Module({ controllers: [Seats] })(Shop);

  const errors = [];
  const logger = { log() {}, warn() {}, error: (error) => errors.push(String(error)) };
  const application = await NestFactory.create(Shop, { logger, forceCloseConnections: true });
  t.after(() => application.close());
  // The outer interceptor only works if the inner one returns an Observable.
  const outer = { intercept: (_context, next) => next.handle() };
  application.useGlobalInterceptors(outer, { ...interceptor, broker: (await startServer(t)).connect() });
  await application.listen(0, "127.0.0.1");

  const url = `${await application.getUrl()}/7`;
  return { buy: async () => (await fetch(url, { method: "POST" })).json(), warnings, errors };
}

test(
  "an interceptor that returns next.handle() fails from its first request, and sells nothing",
  { timeout: PATIENCE_MS },
  async (t) => {
    const interceptor = {
      intercept(_context, next) {
        return this.broker.withLock("seat-7", { wait: 5, lease: 30 }, () => next.handle());
      },
    };
    const pay = t.mock.fn(() => sleep(PAYMENT_MS));
    const { buy, warnings, errors } = await startShop(t, interceptor, pay);

    assert.equal((await buy()).statusCode, 500);
    assert.match(errors[0], /returned an Observable.*lastValueFrom.*of\(\).*has already run/);

    const answers = await Promise.all(Array.from({ length: BUYER_COUNT }, buy));
    assert.deepEqual(
      answers.map(({ statusCode }) => statusCode),
      Array(BUYER_COUNT).fill(500),
    );
    assert.equal(pay.mock.callCount(), 0);
    assert.deepEqual(warnings, []);
  },
);

test("the README's interceptor sells the seat once, without a warning", { timeout: PATIENCE_MS }, async (t) => {
  const interceptor = new Function("lastValueFrom", "of", `return { ${REMEDY} };`)(lastValueFrom, of);
  const { buy, warnings } = await startShop(t, interceptor, () => sleep(PAYMENT_MS));

  const answers = await Promise.all(Array.from({ length: BUYER_COUNT }, buy));
  assert.deepEqual(answers.map(({ isYours }) => isYours).sort(), [...Array(BUYER_COUNT - 1).fill(false), true]);
  assert.deepEqual(warnings, []);
});
