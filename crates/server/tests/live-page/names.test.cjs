// Real clients of an application hold keys under awkward names. A client chooses its name, so the page must not trust it.
"use strict";

const assert = require("node:assert/strict");
const { mkdtempSync, rmSync, writeFileSync } = require("node:fs");
const { tmpdir } = require("node:os");
const { join } = require("node:path");
const { test } = require("node:test");
const { Broker } = require("../../../../clients/javascript");
const { FOREIGN_HOST, assertAccessible, card, launch, newPage, shows } = require("./browser.cjs");
const { PATIENT, startServer } = require("./servers.cjs");

const TEST_MS = 240_000;
const CLIENT_NAME_SIZE_BYTES_MAX = 96;
const APPLICATION_SIZE_BYTES_MAX = 64;
const APPLICATION = "secret-application".padEnd(APPLICATION_SIZE_BYTES_MAX, "W");
const TOKEN = "the-client-token-of-this-test";
const CARDS = ["Longest lines", "Oldest holders"];
/** @type {{ key: string, name: string, shown?: string }[]} */
const HOLDERS = [
  { key: "markup", name: `secret"></small></script><img/src=x><b>&amp;` },
  { key: "bidi", name: "secret\u202eabc\u2067d\u200fe", shown: "secret\\u{202e}abc\\u{2067}d\\u{200f}e" },
  { key: "words", name: "secret nightly\u00a0report", shown: "secret nightly\\u{a0}report" },
  { key: "longest", name: "W".repeat(CLIENT_NAME_SIZE_BYTES_MAX) },
  { key: "full-width", name: "Ｗ".repeat(CLIENT_NAME_SIZE_BYTES_MAX / Buffer.byteLength("Ｗ")) },
];

test("the names of holders and waiters", { timeout: TEST_MS }, async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "live-page-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const rights = join(directory, "rights");
  writeFileSync(rights, `application ${APPLICATION}\ntoken ${TOKEN}\nall-keys\n`, { mode: 0o600 });
  const server = await startServer({ TICKETING_LISTEN: "127.0.0.1:0", TICKETING_RIGHTS_FILE: rights });
  /** The client releases a ticket that is garbage collected. */
  const clients = [];
  t.after(() => Promise.all(clients.map(({ broker }) => broker.close())).finally(server.kill));
  for (const { key, name } of HOLDERS) {
    const broker = new Broker({ addresses: [server.clientAddress], token: TOKEN, clientName: name });
    clients.push({ broker, ticket: await broker.acquire(key, PATIENT) });
    // A waiter brings the key into both cards. Its call fails when the broker closes.
    broker.acquire(key, PATIENT).catch(() => {});
  }
  const browser = await launch();
  t.after(() => browser.close());
  const { page, offences } = await newPage(browser);

  await t.test("names and the application are plain text", async () => {
    await page.goto(server.url);
    for (const title of CARDS) {
      for (const { key, name, shown = name } of HOLDERS) {
        const row = card(page, title).getByRole("row", { name: key });
        assert.equal(await row.locator("[data-field=name]").innerText(), shown);
        assert.match(await row.locator("[data-field=client]").innerText(), new RegExp(`^${APPLICATION}@127.0.0.1:\\d+$`));
        assert.equal(await row.locator("[data-field=next]").innerText(), `Next: ${APPLICATION}@${shown}`);
      }
    }
    assert.equal(await page.locator("img, b").count(), 0);
  });

  await t.test("they are accessible and fit on a phone", async () => {
    await page.getByRole("button", { name: "Pause" }).click();
    await assertAccessible(page);
  });

  for (const [situation, url, headers] of [
    ["under another host name", server.url.replace("127.0.0.1", FOREIGN_HOST), {}],
    ["behind a proxy", server.url, { "X-Forwarded-For": "192.0.2.1" }],
  ]) {
    await t.test(`${situation}, the browser gets no name and no application`, async () => {
      await page.setExtraHTTPHeaders(headers);
      await page.goto(url);
      for (const title of CARDS) await shows(card(page, title).getByRole("row").nth(HOLDERS.length), "name hidden");
      const answer = await page.evaluate(async () => (await fetch("live.json")).text());
      assert.equal(JSON.parse(answer).oldest_holders.length, HOLDERS.length);
      assert.doesNotMatch(answer + (await page.content()), /secret|WWW|Ｗ|"(name|application)":/);
    });
  }

  await t.test("the page has asked for nothing else, and has kept to its policy", () => assert.deepEqual(offences, []));
});
