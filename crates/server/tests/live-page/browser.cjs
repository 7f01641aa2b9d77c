// Opens the page in Chromium, and has the checks that apply to all of its states.
"use strict";

const assert = require("node:assert/strict");
const axe = require("axe-core");
const { chromium } = require("playwright-core");
const { chromiumOptions } = require("../../../test-servers/node/chromium.cjs");

/** Longer than the 30 s for which the verdict remembers a stall of the machine. */
const CONDITION_MS_MAX = 90_000;
const DESKTOP = { width: 1100, height: 700 };
const SMALL_PHONE = { width: 320, height: 568 };
/** A name that leads to loopback, as in an attack by DNS rebinding. */
const FOREIGN_HOST = "locks.example";

const launch = () =>
  chromium.launch({ ...chromiumOptions(), args: [`--host-resolver-rules=MAP ${FOREIGN_HOST} 127.0.0.1`, "--no-proxy-server"] });

/** A page, and a list of its offences: exceptions, violations of its policy, and requests for anything else than its figures. */
const newPage = async (browser, options = {}) => {
  const page = await browser.newPage({ viewport: DESKTOP, ...options });
  page.setDefaultTimeout(CONDITION_MS_MAX);
  const offences = [];
  page.on("pageerror", (error) => offences.push(error.stack));
  page.on("console", (message) => /Content.Security.Policy/i.test(message.text()) && offences.push(message.text()));
  const allowed = new Set();
  page.on("request", (request) => {
    if (request.isNavigationRequest()) allowed.add(`${request.url()}live.json`);
    else if (!allowed.has(request.url())) offences.push(request.url());
  });
  return { page, offences };
};

const card = (page, name) => page.getByRole("region", { name, exact: true });

/** Waits for a visible element with this text. A failure says what the page has instead. */
const shows = async (locator, text) => {
  try {
    await locator.filter({ hasText: text }).first().waitFor();
  } catch (cause) {
    throw new Error(`${locator} does not show ${text}:\n${await locator.page().locator("body").innerText()}`, { cause });
  }
};

const showsVerdict = (page, title) => shows(page.getByRole("status"), title);

/** Checks the page with axe-core, dark on a phone and light on a desktop. It must not change meanwhile. */
const assertAccessible = async (page) => {
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe.source);
  const backgrounds = new Set();
  for (const [colorScheme, viewport] of Object.entries({ dark: SMALL_PHONE, light: DESKTOP })) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize(viewport);
    const found = await page.evaluate(async () => {
      const { violations } = await window.axe.run({ resultTypes: ["violations"] });
      // The boxes of keys and names cut off what does not fit, so their cards would not show it.
      const boxes = document.querySelectorAll("html, section, .keys th div");
      const tooWide = [...boxes].filter((box) => box.scrollWidth > box.clientWidth);
      return [
        ...violations.flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html}: ${node.failureSummary}`)),
        ...tooWide.map((box) => `too wide: ${box.id || box.tagName}`),
      ];
    });
    assert.deepEqual({ colorScheme, found }, { colorScheme, found: [] });
    backgrounds.add(await page.evaluate(() => getComputedStyle(document.body).backgroundColor));
  }
  assert.equal(backgrounds.size, 2);
};

/** The slot of the leader, once the page names one. */
const leaderSlot = async (page) => parseInt(await card(page, "Nodes").getByRole("row", { name: "leader" }).innerText());

module.exports = { FOREIGN_HOST, assertAccessible, card, launch, leaderSlot, newPage, shows, showsVerdict };
