// Gives the page of a real single server prepared answers, one at a time: states that are slow or hard to bring about.
"use strict";

const assert = require("node:assert/strict");
const { after, afterEach, before, test } = require("node:test");
const { assertAccessible, card, launch, newPage, shows } = require("./browser.cjs");
const { startServer } = require("./servers.cjs");

const QUIET = { duration_ms: 1000, grants: 100, timeouts: 0, given_up: 0, refusals: 0, expiries: 0, waiters: 3 };
const sample = (changes) => ({ ...QUIET, wait_median_seconds: 0.002, wait_p99_seconds: 0.03, ...changes });
const samples = (changes) => Array(30).fill(sample(changes));
const line = (changes) => ({ key: "order-1", waiters: 3, held_ms: 12, lease_left_ms: 9000, client: "127.0.0.1:4", ...changes });
const certificate = (seconds_left) => ({ setting: "TICKETING_PEER_TLS_CERT", seconds_left });
const cluster = (role, lag_entries = 0) => {
  const nodes = ["leader", "follower"].map((role, slot) => ({ slot, role, lag_entries: 0 }));
  return { slot: 0, term: 3, leader_slot: 0, nodes: [...nodes, { slot: 2, role, lag_entries }] };
};
const FREE_KEY = line({ held_ms: null, lease_left_ms: null, client: undefined, blocker: { key: "leader", held_ms: 60_000 } });
const MEMORY = { used_bytes: 95e6, limit_bytes: 1e9, left_for_locks_bytes: 8e8 };
const EVENTS = Array(20).fill({ unix_ms: 1, kind: "expiry", count: 3, text: "leases expired" });

let browser, server, page, offences, real, respond;

before(async () => {
  browser = await launch();
  server = await startServer({ TICKETING_LISTEN: "127.0.0.1:0" });
  real = await (await fetch(`${server.url}live.json`)).json();
  ({ page, offences } = await newPage(browser));
  respond = (route) => route.continue();
  await page.route("**/live.json", (route) => respond(route));
  // The tests decide when the next poll begins, and when its time is over. So none of them depends on the machine's speed.
  await page.addInitScript(() => {
    const { setTimeout } = window;
    let schedule;
    let scheduled = new Promise((resolve) => (schedule = resolve));
    window.setTimeout = (task, ...rest) => (task.name === "poll" ? schedule(task) : setTimeout(task, ...rest));
    window.pollOnce = async () => {
      const poll = await scheduled;
      scheduled = new Promise((resolve) => (schedule = resolve));
      await poll();
    };
    AbortSignal.timeout = () => (window.deadline = new AbortController()).signal;
  });
  await page.goto(server.url);
});
after(() => Promise.all([browser?.close(), server?.kill()]));
afterEach(() => assert.deepEqual(offences.splice(0), []));

const poll = (responder) => {
  respond = responder;
  return page.evaluate(() => window.pollOnce());
};
const answer = (changes) => {
  const json = { ...real, ready: true, waiting_for: null, memory: MEMORY, samples: samples(), events: EVENTS, ...changes };
  return poll((route) => route.fulfill({ json }));
};
const assertVerdict = async (title, text = /./) => {
  assert.equal(await page.getByRole("status").innerText(), title);
  assert.equal(await page.title(), `${title} · Ticketing`);
  assert.match(await page.locator("#verdict ul").innerText(), text);
  assert.doesNotMatch(await page.locator("main").innerHTML(), /NaN|Infinity|undefined|null/);
};

test("an idle single server has no nodes and no lines", async () => {
  await shows(page.getByRole("banner"), "Single server");
  await shows(page.getByRole("paragraph"), "No requests are waiting.");
  assert.equal(await card(page, "Nodes").count(), 0);
});

test("a server that waits for old leases does not call any key free", async () => {
  await answer({ ready: false, waiting_for: "the predecessor's leases, 30.0 s", has_unknown_holders: true });
  const text = await page.locator("main").innerText();
  assert.match(text, /The old holders are unknown/);
  assert.doesNotMatch(text, /No keys are held|0 locks/);
});

test("an unfinished search does not deny the waiters", async () => {
  await answer({ waiters: 5 });
  assert.match(await card(page, "Longest lines").innerText(), /None found yet/);
});

test("the waiters are shown with the number of locks", async () => {
  await answer({ waiters: 1, locks: 1 });
  assert.match(await page.locator("#waiters").innerText(), /with 1 lock held/);
});

test("the row of a free key says what it is waiting for", async () => {
  await answer({ longest_lines: [FREE_KEY] });
  await shows(card(page, "Longest lines").getByRole("row", { name: "order-1" }), /also waiting for “leader”.*free/s);
});

test("busy keys are among the events, in the order of time", async () => {
  const named = { unix_ms: 2, key: "<b>\u202e", holder: { name: "web 1" }, timeouts: 930, refusals: 0, waiters: 950 };
  const hidden = { unix_ms: 0, key: null, holder: null, timeouts: 0, refusals: 1, waiters: 2 };
  await answer({ busy_keys: [named, hidden], events: EVENTS.slice(0, 1) });
  assert.deepEqual(await page.locator("#events [data-field=text]").allInnerTexts(), [
    "key <b>\\u{202e} was busy: 930 timeouts, up to 950 waiters, held by web 1",
    "leases expired (3×)",
    "a key was busy: 1 refusal, up to 2 waiters",
  ]);
});

const NO_GRANTS = { grants: 0, wait_median_seconds: null, wait_p99_seconds: null };
const LOCKED_OUT = { samples: samples({ ...NO_GRANTS, failed_logins: 2 }) };
const STANDBY_LINE = line({ key: "mailer", held_ms: 3 * 86_400_000, has_only_standbys: true });
const STANDBYS = { standbys: 3, longest_lines: [STANDBY_LINE], oldest_holders: [STANDBY_LINE] };
const afterQuiet = (count, changes) => [...samples(NO_GRANTS), ...Array(count).fill(sample({ ...NO_GRANTS, ...changes }))];
const SLOW_GRANT = { grants: 1, wait_median_seconds: 9, wait_p99_seconds: 9 };
for (const [name, changes, title, text] of [
  ["no samples", { samples: [] }, "All is well", /No locks were granted recently/],
  ["no grants", { samples: samples(NO_GRANTS) }, "All is well", /No locks were granted recently/],
  ["a few accidents", { samples: [...samples(), sample({ timeouts: 9, expiries: 9, wait_p99_seconds: 9 })] }, "All is well"],
  ["old refusals", { samples: [sample({ refusals: 9 }), ...samples()] }, "All is well"],
  ["tries and cancelled waits", { samples: samples({ given_up: 200 }) }, "All is well"],
  ["an old holder alone", { oldest_holders: [line({ held_ms: 60_000, waiters: 0 })] }, "All is well"],
  ["rounds of standbys", { ...STANDBYS, samples: afterQuiet(3, { timeouts: 1 }) }, "All is well"],
  ["rounds beside another waiter", { ...STANDBYS, samples: afterQuiet(3, { timeouts: 1, waiters: 4 }) }, "All is well"],
  ["a standby takes over", { samples: afterQuiet(1, SLOW_GRANT) }, "All is well"],
  ["a slow line beside standbys", { ...STANDBYS, samples: afterQuiet(3, SLOW_GRANT) }, "Waits are long"],
  ["timeouts beside standbys", { ...STANDBYS, samples: afterQuiet(4, { timeouts: 1, waiters: 4 }) }, "Acquires are timing out"],
  [
    "a stuck key beside standbys",
    { ...STANDBYS, oldest_holders: [line({ held_ms: 10_000 })] },
    "A holder is blocking others",
    /order-1/,
  ],
  [
    "a free key behind a standby's set",
    { ...STANDBYS, blocked_free_key: FREE_KEY },
    "A holder is blocking others",
    /“order-1” is free.*“leader”.* 1 min/,
  ],
  [
    "a free key behind a new holder",
    { blocked_free_key: { ...FREE_KEY, blocker: { key: "leader", held_ms: 9 } } },
    "All is well",
  ],
  ["a fresh certificate", { certificates: [certificate(8 * 86_400)] }, "All is well"],
  ["a restart", { ready: false, waiting_for: "the leases, 3.0 s", faults: ["full"] }, "Not ready", /the leases, 3.0 s.\nFull/],
  ["an outage", { ready: false, waiting_for: "x", longest_lines: [line({ held_ms: 10_000 })] }, "Not ready", /^Reason: x.$/],
  ["a drain", { draining: true, faults: ["full"] }, "Draining", /drain --cancel/],
  ["a stall", { samples: samples({ ...NO_GRANTS, is_stalled: true }) }, "The leader is stalled", /disks/],
  ["a slow commit", { samples: [...samples(), sample({ ...NO_GRANTS, is_stalled: true })] }, "All is well"],
  ["no client", { samples: samples({ ...NO_GRANTS, misses_clients: true }) }, "Clients cannot reach the leader", /here/],
  ["a cut-off client beside grants", { cut_off: 'the client "<b>"' }, "A client cannot reach the leader", /The client "<b>"/],
  ["only failed logins", LOCKED_OUT, "Clients are locked out", /tokens/],
  ["failed logins beside tries", { samples: samples({ ...NO_GRANTS, failed_logins: 2, given_up: 1 }) }, "All is well"],
  ["failed logins beside a client", { ...LOCKED_OUT, connections: 1 }, "All is well"],
  ["a fault", { faults: ["no <b>space"] }, "The server reports a fault", /No <b>space/],
  ["a learner", { cluster: cluster("learner") }, "A node is joining", /Slot 2/],
  ["lag", { cluster: cluster("follower", 1000) }, "A node is lagging", /Slot 2 is 1,000 entries/],
  ["refusals", { samples: samples({ refusals: 1 }) }, "Requests are being refused", /30 refusals in the last 30 s/],
  ["a slow holder", { longest_lines: [line({ held_ms: 10_000 })] }, "A holder is blocking others", /order-1.* 10 s.* 3 waiters/],
  ["timeouts", { samples: samples({ timeouts: 10 }) }, "Acquires are timing out", /300 of 3,300/],
  ["slow grants", { samples: samples({ wait_p99_seconds: 2 }), longest_lines: [line()] }, "Waits are long", /2 s.*order-1/],
  ["expiries", { samples: samples({ expiries: 2 }) }, "Leases are expiring", /60 leases/],
  ["little memory", { memory: { ...MEMORY, left_for_locks_bytes: 5e6 } }, "Memory is low", /5 MB/],
  ["an old certificate", { certificates: [certificate(7200)] }, "A certificate expires soon", /PEER_TLS_CERT expires in 2 h/],
  ["a dead certificate", { certificates: [certificate(-60)] }, "A certificate has expired", /1 min ago/],
  ["other fields", { samples: undefined }, "The response cannot be read", /Reload/],
]) {
  test(`${name}: ${title}`, async () => {
    await answer(changes);
    await assertVerdict(title, text);
  });
}

for (const [name, responder, text] of [
  ["hangs", () => page.evaluate(() => window.deadline.abort()), /No response within 4 s/],
  ["is refused", (route) => route.fulfill({ status: 503 }), /HTTP status 503/],
  ["gets a proxy's login", (route) => route.fulfill({ body: "<html>" }), /not JSON/],
]) {
  test(`a request that ${name} is reported until the next answer`, async () => {
    await poll(responder);
    await assertVerdict("The server is not responding", text);
    assert.equal(await page.locator(".stale").count(), 1);
    await answer();
    await assertVerdict("All is well");
    assert.equal(await page.locator(".stale").count(), 0);
  });
}

test("rates follow the duration of samples, and unknown waits are gaps", async () => {
  await answer({ samples: [sample(), sample(NO_GRANTS), sample({ grants: 3000, duration_ms: 12_000 })] });
  assert.match(await card(page, "Grants").innerText(), /\b250 per second/);
  assert.match(await card(page, "Grants").getByRole("img").getAttribute("aria-label"), /from 0 to 250$/);
  assert.equal(await page.locator("#waits .line").first().getAttribute("d"), "M89.17,0.00h0M100.00,0.00h0");
});

test("the colours of every verdict are accessible", async () => {
  await answer();
  await assertAccessible(page);
  await answer({ cluster: cluster("missing"), longest_lines: [line({ held_ms: 20_000 })], certificates: [certificate(60)] });
  await assertAccessible(page);
  await poll((route) => route.abort());
  await assertAccessible(page);
});

test("a screen reader hears new verdicts, but no new figures", async () => {
  await answer();
  const heard = await page.evaluateHandle(() => {
    const texts = [];
    for (const region of document.querySelectorAll("[aria-live], [role=status], [role=alert], [role=log], output")) {
      new MutationObserver(() => texts.push(region.innerText)).observe(region, {
        subtree: true,
        childList: true,
        characterData: true,
      });
    }
    return texts;
  });
  for (const refusals of [0, 1, 2, 3, 0, 0]) await answer({ samples: samples({ refusals }) });
  assert.deepEqual(await heard.jsonValue(), ["Requests are being refused", "All is well"]);
});

test("the keyboard pauses and resumes, and the focus survives updates", async () => {
  await answer();
  await page.keyboard.press("Tab");
  // The pause begins while an answer is on its way.
  await poll((route) => page.keyboard.press("Enter").then(() => route.continue()));
  await assertVerdict("Updates are paused", /Locks are being granted/);
  await poll((route) => (offences.push("a request in the pause"), route.continue()));
  assert.equal(await page.locator(":focus").innerText(), "Resume");
  await page.keyboard.press("Space");
  await page.keyboard.press("Tab");
  await answer({ events: [{ ...EVENTS[0], text: "something new" }, ...EVENTS.slice(1)] });
  await assertVerdict("All is well");
  assert.match(await page.locator("ol:focus").innerText(), /something new \(3×\)/);
});

test("a selection holds its card, but never the verdict", async () => {
  await answer({ longest_lines: [line()] });
  await page.locator("#lines bdi").selectText();
  const next = { longest_lines: [line({ key: "order-2" })], waiters: 77 };
  await answer(next);
  assert.equal(await page.evaluate(() => getSelection().toString()), "order-1");
  assert.equal(await page.locator("#waiters strong").innerText(), "77");

  await page.locator("body").selectText();
  await answer({ ready: false, waiting_for: "the disk" });
  await assertVerdict("Not ready", /the disk/);

  await page.evaluate(() => getSelection().removeAllRanges());
  await answer(next);
  assert.equal(await page.locator("#lines bdi").innerText(), "order-2");
});
