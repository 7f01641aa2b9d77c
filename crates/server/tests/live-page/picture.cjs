// Makes the picture for README and handbook: the leader's page, after two minutes of load on a real cluster.
"use strict";

const { execFileSync } = require("node:child_process");
const { writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { setTimeout: sleep } = require("node:timers/promises");
const { launch, leaderSlot, newPage, showsVerdict } = require("./browser.cjs");
const { Cluster, ROOT } = require("./servers.cjs");

const PICTURE = join(ROOT, "docs/src/images/live-page.png");
/** Each step adds a key. Together they take a little longer than the charts show. */
const STEP_MS = 32_000;
const STEPS = [
  { key: "stock/sku-4711", clientName: "shop-1/812/server.js", workerCount: 6, workMs: 1 },
  { key: "account/1042", clientName: "billing-2/3307/payments.js", workerCount: 4, workMs: 3 },
  { key: "concert/front-row", clientName: "shop-2/794/server.js", workerCount: 12, workMs: 1 },
  { key: "invoice-numbers", clientName: "billing-1/2950/invoices.js", workerCount: 3, workMs: 4 },
];

const main = async () => {
  const browser = await launch();
  const cluster = new Cluster();
  try {
    await cluster.start();
    await cluster.hold("nightly-report", { clientName: "worker-3/5120/report.js" });
    for (const { key, clientName, workerCount, workMs } of STEPS) {
      cluster.contend(key, workerCount, () => sleep(workMs), { clientName });
      await sleep(STEP_MS);
    }
    const { page } = await newPage(browser, { deviceScaleFactor: 1.5 });
    await page.goto(cluster.nodes[0].url);
    await page.goto(cluster.nodes[await leaderSlot(page)].url);
    await showsVerdict(page, "All is well");
    const input = await page.screenshot({ fullPage: true });
    writeFileSync(PICTURE, execFileSync("pngquant", ["--strip", "--nofs", "--speed", "1", "128", "-"], { input }));
  } finally {
    await Promise.all([browser.close(), cluster.stop()]);
  }
};

main();
