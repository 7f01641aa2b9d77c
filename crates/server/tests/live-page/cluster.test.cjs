// Watches a busy cluster of real processes while it loses one node after another. Each step goes on from the one before.
"use strict";

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { setTimeout: sleep } = require("node:timers/promises");
const { FOREIGN_HOST, assertAccessible, card, launch, leaderSlot, newPage, shows, showsVerdict } = require("./browser.cjs");
const { Cluster } = require("./servers.cjs");

const TEST_MS = 240_000;
const WORK_MS = 10;
const BUSY_KEY = "secret-line";
const BUSY_NAME = "secret-worker";
const MARKUP_KEY = `secret"></script><img/src=//outside.example/x><b>bold`;
const LONG_KEY = "secret".padEnd(128, "W");
const REVERSING_KEY = "secret\u202eabc";

test("the page of a busy cluster", { timeout: TEST_MS }, async (t) => {
  const browser = await launch();
  t.after(() => browser.close());
  const cluster = new Cluster();
  t.after(() => cluster.stop());
  await cluster.start();
  for (const key of [MARKUP_KEY, LONG_KEY, REVERSING_KEY]) await cluster.hold(key);
  cluster.contend(BUSY_KEY, 8, () => sleep(WORK_MS), { clientName: BUSY_NAME });
  const { page, offences } = await newPage(browser);
  const rows = (name) => card(page, name).getByRole("row");

  await t.test("every node says that all is well, and shows the work of the cluster", async () => {
    for (const [slot, node] of cluster.nodes.entries()) {
      await page.goto(node.url);
      await showsVerdict(page, "All is well");
      await shows(card(page, "Verdict"), "3 of 3 nodes vote");
      await shows(rows("Nodes"), `${slot} (this node)`);
      await shows(card(page, "Grants").locator("strong"), /^[1-9]/);
      await shows(card(page, "Wait for a grant").locator("strong"), /^≈ [1-9].* m?s$/);
      // Only the leader knows the names.
      const clients = `127.0.0.1:\\d+\\s+(${BUSY_NAME}\\s+Next: ${BUSY_NAME}|Next: 127.0.0.1:\\d+)`;
      await shows(rows("Longest lines"), new RegExp(`${BUSY_KEY}\\s+${clients}\\s+[1-7]\\s`));
    }
  });

  await t.test("hostile keys are plain text", async () => {
    for (const text of [MARKUP_KEY, LONG_KEY, "secret\\u{202e}abc"]) await shows(rows("Oldest holders"), text);
    assert.equal(await page.locator("img, b").count(), 0);
  });

  await t.test("it is accessible and fits on a phone", async () => {
    await page.getByRole("button", { name: "Pause" }).click();
    await assertAccessible(page);
  });

  await t.test("under another host name, the browser gets no keys and no holders", async () => {
    await page.goto(cluster.nodes[0].url.replace("127.0.0.1", FOREIGN_HOST));
    await shows(rows("Longest lines"), "name hidden");
    await shows(page.getByRole("paragraph"), "only shown on localhost");
    const answer = await page.evaluate(async () => (await fetch("live.json")).text());
    assert.match(answer, /"longest_lines"/);
    assert.doesNotMatch(answer + (await page.content()), /secret|"client":\s*"/);
  });

  const leader = await leaderSlot(page);
  await t.test("the leader names the holder", async () => {
    await page.goto(cluster.nodes[leader].url);
    await shows(rows("Longest lines"), BUSY_NAME);
  });

  const [watched, other] = cluster.nodes.filter((_, slot) => slot !== leader);
  await page.goto(watched.url);

  await t.test("a drain that was begun on another node is shown until it is cancelled", async () => {
    const cancelled = assert.rejects(other.run("drain"), /was cancelled|at the same time/);
    await showsVerdict(page, "Draining");
    await shows(card(page, "Last events"), "a drain has begun");
    await watched.run("drain", "--cancel");
    await cancelled;
    await shows(card(page, "Last events"), "the drain has ended");
  });

  await t.test("an expired lease is an event", async () => {
    // On a stalled machine, the lease may end before its grant arrives, so the client repeats.
    cluster.contend("overdue", 1, () => sleep(2000), { lease: 1 });
    await shows(card(page, "Last events"), "expired");
  });

  await t.test("a killed leader is missing, and another node leads", async () => {
    await cluster.nodes[leader].kill();
    await showsVerdict(page, "A node is missing");
    await shows(card(page, "Verdict"), `Slot ${leader} is not responding`);
    await shows(rows("Nodes"), new RegExp(`${leader}\\s+missing`));
    await shows(rows("Nodes"), new RegExp(`^\\s*(?!${leader})\\d[^]*leader`));
    await shows(card(page, "Last events"), new RegExp(`slot (?!${leader})\\d`));
  });

  await t.test("without a majority there is no leader", async () => {
    await other.kill();
    await showsVerdict(page, "No leader");
    await shows(card(page, "Verdict"), "majority");
  });

  await t.test("a killed server leaves its last figures, with their age", async () => {
    await watched.kill();
    await showsVerdict(page, "The server is not responding");
    await shows(card(page, "Verdict"), /The connection failed.* The figures below are .* old/);
    await shows(rows("Oldest holders"), LONG_KEY);
  });

  await t.test("the page has asked for nothing else, and has kept to its policy", () => assert.deepEqual(offences, []));
});
