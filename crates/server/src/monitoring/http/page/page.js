// Polls `live.json`, judges it, and shows it. Clients choose the keys, so no text from the server is ever parsed as markup.
"use strict";

const POLL_PAUSE_MS = 1000;
const ANSWER_MS_MAX = 4000;
const CHART_SPAN_MS = 120_000;
/** The large figures cover this time, so that they change slowly enough to be read. */
const FIGURE_SPAN_MS = 5000;
/** The verdict covers this time, so that it does not flap with every sample. */
const VERDICT_SPAN_MS = 30_000;

// From these values on, the verdict warns. A busy service always has a few timeouts and expiries, so these are shares.
const WARNING_TIMEOUT_SHARE = 0.05;
const WARNING_EXPIRY_SHARE = 0.01;
const WARNING_WAIT_SECONDS = 1;
const WARNING_BLOCKING_MS = 10_000;
/** So many samples with grants tell a slow line from a standby that takes over. With fewer, a holder counts as blocking. */
const WARNING_WAIT_SAMPLE_COUNT = VERDICT_SPAN_MS / WARNING_BLOCKING_MS;
const WARNING_LAG_ENTRIES = 1000;
const WARNING_MEMORY_LEFT_SHARE = 0.1;
const WARNING_CERTIFICATE_SECONDS = 7 * 86_400;
/** So many samples, of about a second each, tell an outage from a change of the leader. */
const OUTAGE_SAMPLE_COUNT = 5;

// Texts

const UNKNOWN = "–";
const TIME_UNITS = Object.entries({ d: 86_400, h: 3600, min: 60, s: 1, ms: 1e-3 });
const SIZE_UNITS = Object.entries({ TB: 1e12, GB: 1e9, MB: 1e6, kB: 1e3 });

const number = (value) => (value < 10 ? Number(value.toPrecision(2)) : Math.round(value)).toLocaleString("en");
const counted = (count, noun) => `${number(count)} ${noun}${count === 1 ? "" : "s"}`;
const sum = (samples, field) => samples.reduce((total, sample) => total + sample[field], 0);
const sentence = (text) => text.replace(/^./, (first) => first.toUpperCase()).replace(/\.?$/, ".");

function withUnit(value, units) {
  if (value === null) return UNKNOWN;
  const [name, size] = units.find(([, size]) => value >= size) ?? units.at(-1);
  return `${number(value / size)} ${name}`;
}
const seconds = (value) => withUnit(value, TIME_UNITS);
const milliseconds = (value) => seconds(value === null ? null : value / 1000);
const bytes = (value) => withUnit(value, SIZE_UNITS);

function clock(unixMs) {
  const date = new Date(unixMs);
  const isToday = date.toDateString() === new Date().toDateString();
  const day = isToday ? "" : `${date.toLocaleDateString("en", { month: "short", day: "numeric" })}, `;
  return day + date.toLocaleTimeString("en-GB");
}

/** Spells out characters that are invisible or reorder the text around them. */
const visible = (key) => key.replace(/[\p{C}\p{Z}\p{DI}]/gu, (character) => `\\u{${character.codePointAt(0).toString(16)}}`);
const keyName = ({ key }, hidden = "one key") => (key === null ? hidden : `“${visible(key)}”`);
const firstWaiter = (blocker) => `Its first waiter is also waiting for ${keyName(blocker, "another key")}`;

// Samples

/** The samples of the last `spanMs`, oldest first. Ages come from durations, because the server's wall clock may jump. */
function recent(samples, spanMs) {
  let ageMs = sum(samples, "duration_ms");
  return samples
    .map((sample) => ({ ...sample, ageMs: (ageMs -= sample.duration_ms) }))
    .filter((sample) => sample.ageMs < spanMs && sample.duration_ms > 0);
}

const grantRate = (samples) => (1000 * sum(samples, "grants")) / sum(samples, "duration_ms");

/** The middle one of the known values. Percentiles cannot be added up, and one slow second must not decide. */
function typical(samples, field) {
  const values = samples.map((sample) => sample[field]).filter((value) => value !== null);
  return values.sort((a, b) => a - b)[Math.floor((values.length - 1) / 2)] ?? null;
}

// The verdict. Each generator yields its findings in the order of their importance.

const bad = (title, text) => ({ level: "bad", title, text });
const warning = (title, text) => ({ level: "warning", title, text });

const isBlocking = (line) => line.waiters > 0 && !line.has_only_standbys && (line.blocker ?? line).held_ms >= WARNING_BLOCKING_MS;
const isVoter = (node) => ["leader", "follower", "candidate"].includes(node.role);
const isJoining = (node) => ["learner", "joining"].includes(node.role);
const isLagging = (node) => isVoter(node) && node.lag_entries >= WARNING_LAG_ENTRIES;
const isEnding = (certificate) => certificate.seconds_left <= WARNING_CERTIFICATE_SECONDS;
const isShort = ({ used_bytes: used, left_for_locks_bytes: left }) => left < WARNING_MEMORY_LEFT_SHARE * (used + left);

/** Why nothing is granted. A server can be ready all the same. */
function* outageFindings({ ready, waiting_for, draining, cluster, samples, connections }) {
  if (!ready) yield bad(cluster?.leader_slot === null ? "No leader" : "Not ready", sentence(`Reason: ${waiting_for}`));
  if (draining) {
    const text = "An operator has stopped new grants, and may be replacing this server.";
    yield bad("Draining", `${text} Ask them before you run “ticketing-server drain --cancel”.`);
  }
  if (!ready) return;
  if (samples.slice(-OUTAGE_SAMPLE_COUNT).filter((sample) => sample.is_stalled).length === OUTAGE_SAMPLE_COUNT) {
    yield bad("The leader is stalled", "It cannot commit requests. Check the disks of all nodes, and the network.");
  }
  const lately = recent(samples, VERDICT_SPAN_MS);
  const isServed = (sample) => sample.grants + sample.timeouts + sample.given_up + sample.refusals > 0;
  const unserved = lately.slice(lately.findLastIndex(isServed) + 1);
  const goesOn = (field) => unserved.filter((sample) => sample[field] > 0).length >= OUTAGE_SAMPLE_COUNT;
  if (connections === 0 && goesOn("failed_logins")) {
    yield bad("Clients are locked out", "Every handshake is failing. Check the tokens and the certificate.");
  }
  if (goesOn("misses_clients")) {
    const text = "The other nodes keep redirecting clients to this one, but none are arriving.";
    const remedy = "Run “ticketing-server step-down” here, and check its firewall and tokens.";
    yield bad("Clients cannot reach the leader", `${text} ${remedy}`);
  }
}

function* serviceFindings({ cut_off, faults, cluster, certificates }) {
  for (const { setting, seconds_left } of certificates) {
    if (seconds_left <= 0) yield bad("A certificate has expired", `${setting} expired ${seconds(Math.abs(seconds_left))} ago.`);
  }
  const nodes = cluster?.nodes ?? [];
  const missing = nodes.filter((node) => node.role === "missing").map((node) => node.slot);
  if (missing.length === 1)
    yield warning("A node is missing", `Slot ${missing[0]} is not responding. Check its process and the network.`);
  if (missing.length > 1) {
    yield warning("Nodes are missing", `Slots ${missing.join(", ")} are not responding. Check their processes and the network.`);
  }
  if (cut_off) yield warning("A client cannot reach the leader", sentence(cut_off));
  for (const fault of faults) yield warning("The server reports a fault", sentence(fault));
  for (const { slot } of nodes.filter(isJoining)) {
    yield warning("A node is joining", `Slot ${slot} cannot vote yet. Do not stop another node.`);
  }
  for (const { slot, lag_entries } of nodes.filter(isLagging)) {
    yield warning("A node is lagging", `Slot ${slot} is ${number(lag_entries)} entries behind the leader.`);
  }
}

function* trafficFindings(live) {
  // Holders cannot release in an outage, so the verdict would blame them wrongly.
  if (!live.ready) return;
  const samples = recent(live.samples, VERDICT_SPAN_MS);
  const [grants, refusals, timeouts, expiries] = ["grants", "refusals", "timeouts", "expiries"].map((field) =>
    sum(samples, field),
  );
  const lately = `in the last ${milliseconds(sum(samples, "duration_ms"))}`;

  if (refusals > 0)
    yield warning("Requests are being refused", `${counted(refusals, "refusal")} ${lately}: a limit was reached.`);
  const blocked = [...live.longest_lines, ...live.oldest_holders, live.blocked_free_key ?? {}].find(isBlocking);
  if (blocked) {
    const { blocker, held_ms } = blocked;
    const waiters = counted(blocked.waiters, "waiter");
    const text = blocker
      ? `${keyName(blocked, "One key")} is free, but has ${waiters}. ${firstWaiter(blocker)}, which has been held for ${milliseconds(blocker.held_ms)}.`
      : `The holder of ${keyName(blocked)} has had it for ${milliseconds(held_ms)}, with ${waiters} in line.`;
    yield warning("A holder is blocking others", text);
  }
  // A standby's round is longer than the verdict's span, so it explains one timeout at most.
  // Many standbys can therefore hide a few timeouts of other callers.
  const failures = timeouts - live.standbys;
  if (failures > 0 && failures >= WARNING_TIMEOUT_SHARE * (grants + failures)) {
    yield warning(
      "Acquires are timing out",
      `${number(timeouts)} of ${counted(grants + timeouts, "acquire")} timed out ${lately}.`,
    );
  }
  const wait = typical(samples, "wait_p99_seconds");
  if (wait >= WARNING_WAIT_SECONDS && samples.filter((sample) => sample.grants > 0).length >= WARNING_WAIT_SAMPLE_COUNT) {
    const [longest] = live.longest_lines;
    const place = longest ? ` The longest line has ${counted(longest.waiters, "waiter")} for ${keyName(longest)}.` : "";
    yield warning("Waits are long", `The slowest grants took about ${seconds(wait)} ${lately}.${place}`);
  }
  if (expiries > 0 && expiries >= WARNING_EXPIRY_SHARE * grants) {
    yield warning(
      "Leases are expiring",
      `${counted(expiries, "lease")} expired ${lately}. Holders have died, or need longer leases.`,
    );
  }
}

function* reserveFindings({ memory, certificates }) {
  if (isShort(memory)) yield warning("Memory is low", `Only ${bytes(memory.left_for_locks_bytes)} are left for more locks.`);
  for (const { setting, seconds_left } of certificates.filter(isEnding)) {
    if (seconds_left > 0)
      yield warning("A certificate expires soon", `${setting} expires in ${seconds(seconds_left)}. Renew it.`);
  }
}

/** At least one finding. The first one is the verdict. */
function judge(live) {
  const findings = [...outageFindings(live), ...serviceFindings(live), ...trafficFindings(live), ...reserveFindings(live)];
  if (findings.length > 0) return findings;
  const { cluster } = live;
  const service = cluster
    ? `Slot ${cluster.leader_slot} leads, and ${cluster.nodes.filter(isVoter).length} of ${cluster.nodes.length} nodes vote.`
    : "The server is ready.";
  const isIdle = sum(recent(live.samples, VERDICT_SPAN_MS), "grants") === 0;
  return [
    {
      level: "good",
      title: "All is well",
      text: `${service} ${isIdle ? "No locks were granted recently." : "Locks are being granted."}`,
    },
  ];
}

// Elements. They are changed in place, so that focus, scrolling and a screen reader's position stay where they are.

const find = (selector, within = document) => within.querySelector(selector);

function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

function isSelected(element) {
  const selection = getSelection();
  return !selection.isCollapsed && selection.containsNode(element, true);
}

/** Gives `parent` one copy of the template for each row. A row has a text for each field, and may have a level. */
function setRows(parent, template, rows) {
  while (parent.children.length > rows.length) parent.lastElementChild.remove();
  for (const [at, row] of rows.entries()) {
    const child = parent.children[at] ?? parent.appendChild(find(template).content.firstElementChild.cloneNode(true));
    child.dataset.level = row.level ?? "unknown";
    for (const element of child.dataset.field ? [child] : child.querySelectorAll("[data-field]")) {
      setText(element, row[element.dataset.field]);
    }
  }
}

const ICONS = { good: "M9 17l5 5 9-11", warning: "M16 8v10m0 6v0", bad: "M11 11l10 10m0-10L11 21", unknown: "M13 11v10m6-10v10" };

function showVerdict(findings, { level, title } = findings[0]) {
  const verdict = find("#verdict");
  const isNew = find("h2", verdict).textContent !== title;
  // A forgotten selection must not hide a new verdict.
  if (isNew || !isSelected(verdict)) setRows(find("ul", verdict), "#finding-row", findings);
  if (!isNew) return;
  verdict.dataset.level = level;
  setText(find("h2", verdict), title);
  find("path", verdict).setAttribute("d", ICONS[level]);

  // A tab in the background shows the verdict, too.
  document.title = `${title} · Ticketing`;
  const dot = `<circle cx="8" cy="8" r="7" fill="${getComputedStyle(verdict).getPropertyValue("--level")}"/>`;
  const icon = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16">${dot}</svg>`;
  find("link[rel=icon]").href = `data:image/svg+xml,${encodeURIComponent(icon)}`;
}

// Charts

/** The next round number, so that the scale seldom changes. */
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 3, 5].find((step) => step * power >= value) ?? 10);
}

/** The unbroken runs of points in a square of 100. An unknown value is a gap, not a zero. */
function runs(samples, valueOf, top) {
  const found = [[]];
  for (const sample of samples) {
    const value = valueOf(sample);
    if (value === null) found.push([]);
    else found.at(-1).push([sample.ageMs / CHART_SPAN_MS, value / top].map((share) => (100 - 100 * share).toFixed(2)));
  }
  return found.filter((run) => run.length > 0);
}

/** `series` has a function from sample to value for each line. The first one has the largest values. */
function showChart(card, live, { figure, remark, series, format, topMin }) {
  setText(find(".figure strong", card), figure);
  setText(find(".figure span", card), remark);

  const samples = recent(live.samples, CHART_SPAN_MS);
  const values = samples.map(series[0]).filter((value) => value !== null);
  const top = roundUp(Math.max(topMin, ...values));
  const range = values.length > 0 ? `from ${format(Math.min(...values))} to ${format(Math.max(...values))}` : "no values";
  find(".chart", card).setAttribute("aria-label", `The last two minutes: ${range}`);
  setText(find(".top", card), format(top));

  const draw = (path, valueOf, ending) => {
    const parts = runs(samples, valueOf, top).map((run) => `M${run.join(" ")}${ending(run)}`);
    path.setAttribute("d", parts.join(""));
  };
  draw(find(".area", card), series[0], ([[firstX]]) => `V100H${firstX}Z`);
  // The empty segment makes a single point visible.
  card.querySelectorAll(".line").forEach((path, at) => draw(path, series[at], () => "h0"));
}

function showGrants(card, live) {
  const samples = recent(live.samples, FIGURE_SPAN_MS);
  showChart(card, live, {
    figure: samples.length > 0 ? number(grantRate(samples)) : UNKNOWN,
    remark: "per second",
    series: [(sample) => grantRate([sample])],
    format: number,
    topMin: 1,
  });
}

function showWaits(card, live) {
  const fields = ["wait_p99_seconds", "wait_median_seconds"];
  const [p99, median] = fields.map((field) => typical(recent(live.samples, FIGURE_SPAN_MS), field));
  showChart(card, live, {
    // The server estimates percentiles from a histogram.
    figure: p99 ? `≈ ${seconds(p99)}` : seconds(p99),
    remark: p99 === null ? "no grants" : `p99 · median ${seconds(median)}`,
    series: fields.map((field) => (sample) => sample[field]),
    format: seconds,
    topMin: 0.001,
  });
}

function showWaiters(card, live) {
  showChart(card, live, {
    figure: number(live.waiters),
    remark: live.has_unknown_holders ? "the old holders are unknown" : `with ${counted(live.locks, "lock")} held`,
    series: [(sample) => sample.waiters],
    format: number,
    topMin: 1,
  });
}

// Tables

function nodeLevel(node) {
  if (node.role === "missing") return "bad";
  if (node.role === "candidate" || isJoining(node) || isLagging(node)) return "warning";
  return isVoter(node) ? "good" : "unknown";
}

function showNodes(card, { cluster }) {
  card.hidden = !cluster;
  if (!cluster) return;
  const rows = cluster.nodes.map((node) => ({
    level: nodeLevel(node),
    slot: node.slot === cluster.slot ? `${node.slot} (this node)` : `${node.slot}`,
    role: node.role,
    lag: node.lag_entries === null ? UNKNOWN : number(node.lag_entries),
  }));
  setRows(find("tbody", card), "#node-row", rows);
  const term = cluster.term === null ? "Not a member yet." : `Term ${cluster.term}.`;
  setText(find(".note", card), cluster.leader_slot === cluster.slot ? term : `${term} Only the leader knows the lag.`);
}

function showProcess(card, { uptime_seconds, connections, memory, certificates }) {
  const fact = (name, value, isWarning) => ({ name, value, level: isWarning ? "warning" : "unknown" });
  const end = (left) => (left > 0 ? `expires in ${seconds(left)}` : "has expired");
  const hasLimit = memory.limit_bytes !== null;
  setRows(find("tbody", card), "#fact-row", [
    fact("Running for", seconds(uptime_seconds)),
    fact("Connections", number(connections)),
    fact("Memory in use", bytes(memory.used_bytes) + (hasLimit ? ` of ${bytes(memory.limit_bytes)}` : "")),
    fact("Left for locks", hasLimit ? bytes(memory.left_for_locks_bytes) : "no known limit", isShort(memory)),
    ...certificates.map((certificate) => fact(certificate.setting, end(certificate.seconds_left), isEnding(certificate))),
  ]);
}

function busyKeyEvent({ unix_ms, key, holder, timeouts, refusals, waiters }) {
  const who = holder && clientLabel(holder);
  const facts = [
    timeouts > 0 && counted(timeouts, "timeout"),
    refusals > 0 && counted(refusals, "refusal"),
    `up to ${counted(waiters, "waiter")}`,
    who && `held by ${who}`,
  ];
  const subject = key === null ? "a key" : `key ${visible(key)}`;
  return { unix_ms, count: 1, text: `${subject} was busy: ${facts.filter(Boolean).join(", ")}` };
}

function showEvents(card, live) {
  const events = [...live.busy_keys.map(busyKeyEvent), ...live.events].sort((a, b) => b.unix_ms - a.unix_ms);
  const rows = events.map(({ unix_ms, text, count }) => ({
    time: clock(unix_ms),
    text: count > 1 ? `${text} (${number(count)}×)` : text,
  }));
  setRows(find("ol", card), "#event-row", rows);
  find("ol", card).hidden = rows.length === 0;
  find(".empty", card).hidden = rows.length > 0;
}

/** Unlike a key, a name may have several words. */
const clientName = ({ name }) => (name ?? "").split(" ").map(visible).join(" ");
const withApplication = ({ application }, text) => [application, text].filter(Boolean).join("@");
const clientLabel = (who) => withApplication(who, clientName(who) || who.client);

function nextWaiter(waiter) {
  const who = clientLabel(waiter);
  return who && `Next: ${who}`;
}

/** With very many keys, the server's search takes longer than one poll. So an empty list alone proves nothing. */
function showKeys(card, lines, count, textForNone) {
  const rows = lines.map((line) => ({
    level: isBlocking(line) ? "warning" : "unknown",
    // No key contains a space, so none can look like this.
    key: line.key === null ? "name hidden" : visible(line.key),
    name: line.blocker ? firstWaiter(line.blocker) : clientName(line),
    client: withApplication(line, line.client),
    next: nextWaiter(line.first_waiter ?? {}),
    waiters: number(line.waiters),
    held: line.held_ms === null ? "free" : milliseconds(line.held_ms),
    left: milliseconds(line.lease_left_ms),
  }));
  setRows(find("tbody", card), "#key-row", rows);
  setText(find(".empty", card), count === 0 ? textForNone : "None found yet.");
  find("table", card).hidden = rows.length === 0;
  find(".empty", card).hidden = rows.length > 0;
}

function showHolders(card, live) {
  const unknown = "The old holders are unknown, and may still be working. The server is waiting for their leases to expire.";
  showKeys(card, live.oldest_holders, live.locks, live.has_unknown_holders ? unknown : "No keys are held.");
}

// The whole page

const CARDS = {
  "#grants": showGrants,
  "#waits": showWaits,
  "#waiters": showWaiters,
  "#nodes": showNodes,
  "#process": showProcess,
  "#events": showEvents,
  "#lines": (card, live) => showKeys(card, live.longest_lines, live.waiters, "No requests are waiting."),
  "#holders": showHolders,
};

/** The time of the figures on the page, by the browser's clock. */
let shownAtMs = null;

function showLive(live) {
  showVerdict(judge(live));
  const single = live.durable ? "Durable single server" : "Single server";
  const place = live.cluster ? `Slot ${live.cluster.slot} in a cluster of ${live.cluster.nodes.length}` : single;
  setText(find("#identity"), `${place} · version ${live.version}`);
  for (const [selector, show] of Object.entries(CARDS)) {
    const card = find(selector);
    // A card stands still while text in it is selected, so that a key can be copied.
    const isHeld = shownAtMs !== null && isSelected(card);
    card.classList.toggle("held", isHeld);
    if (!isHeld) show(card, live);
  }
  find("#no-names").hidden = live.shows_names;
  find("#details").hidden = false;
  find("#details").classList.remove("stale");
  shownAtMs = Date.now();
  setText(find("#freshness"), "Live");
}

function showFailure({ title, text }) {
  const age = shownAtMs === null ? "" : ` The figures below are ${milliseconds(Date.now() - shownAtMs)} old.`;
  showVerdict([bad(title, `${text}${age} This page keeps trying.`)]);
  find("#details").classList.add("stale");
  setText(find("#freshness"), shownAtMs === null ? "" : `As of ${clock(shownAtMs)}`);
}

function showPause() {
  // The findings stay, because reading them is a reason to pause.
  const findings = [...find("#verdict ul").children].map((item) => ({ text: item.textContent }));
  showVerdict(findings, { level: "unknown", title: "Updates are paused" });
  setText(find("#freshness"), shownAtMs === null ? "" : `As of ${clock(shownAtMs)}`);
}

class NoAnswer extends Error {}
const UNREADABLE = bad("The response cannot be read", "Reload this page: the server may have been upgraded.");

async function ask() {
  const signal = AbortSignal.timeout(ANSWER_MS_MAX);
  const fail = (text) => {
    throw new NoAnswer(
      signal.aborted ? `No response within ${milliseconds(ANSWER_MS_MAX)}. Check its process and the network.` : text,
    );
  };
  // The page's own address may have a user name and a password for a proxy, which `fetch` refuses.
  const request = fetch(new URL("live.json", location.origin + location.pathname), { signal, cache: "no-store" });
  const response = await request.catch(() => fail("The connection failed. Check its process and the network."));
  if (!response.ok) fail(`The request failed with HTTP status ${response.status}.`);
  return response.json().catch(() => fail("The response is not JSON. If a proxy asks for a login, reload this page."));
}

let isPaused = false;

/** One request at a time, so that a slow server gets fewer of them. */
async function poll() {
  try {
    const live = isPaused ? null : await ask();
    if (!isPaused) showLive(live);
  } catch (error) {
    // Any other error comes from an answer with other fields, as after an upgrade.
    if (!isPaused) showFailure(error instanceof NoAnswer ? bad("The server is not responding", error.message) : UNREADABLE);
  } finally {
    setTimeout(poll, POLL_PAUSE_MS);
  }
}

find("#pause").addEventListener("click", () => {
  isPaused = !isPaused;
  setText(find("#pause"), isPaused ? "Resume" : "Pause");
  if (isPaused) showPause();
});
poll();
