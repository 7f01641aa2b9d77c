// Tests the handbook as mdBook has built it in target/book. `.ci/checks/book.sh` runs this file.
"use strict";
const assert = require("node:assert/strict");
const { execFileSync, spawnSync } = require("node:child_process");
const { readFileSync, readdirSync } = require("node:fs");
const { join } = require("node:path");
const { test } = require("node:test");
const { pathToFileURL } = require("node:url");
const { runInNewContext } = require("node:vm");

const ROOT = join(__dirname, "..");
const BOOK = join(ROOT, "target/book");
const FORM = join(__dirname, "deployment-form");

/** How many of a search's first hits a reader looks at. */
const HIT_COUNT_MAX = 3;

/** The page or section that each search must find. The search can't tell C, C++ and C# apart. */
const SEARCHES = {
  "compromised token": "rotation.html#if-a-token-has-leaked",
  csharp: "csharp.html",
  "daily job": "long-jobs.html#run-a-daily-job",
  Go: "go.html",
  golang: "go.html",
  Java: "java.html",
  JavaScript: "javascript.html",
  Kotlin: "java-kotlin.html",
  Python: "python.html",
  restart: "restarts.html",
  "revoke token": "rotation.html#if-a-token-has-leaked",
  Ruby: "ruby.html",
  Rust: "rust.html",
  "stolen token": "rotation.html#if-a-token-has-leaked",
  TypeScript: "javascript.html",
};

/** The sections of a client's guide. They begin with what every reader needs, so that a reader can stop early. */
const SECTIONS = "Take a lock|Fence a write|Long jobs|A cluster|Testing|Options|Errors|Frameworks|Pitfalls".split("|");

/** @type {(...path: string[]) => string} */
const read = (...path) => readFileSync(join(...path), "utf8");

/** @type {(folder: string, name: RegExp) => string[]} */
const filesIn = (folder, name) => readdirSync(folder).filter((file) => name.test(file));

/**
 * The first group of every match.
 * @type {(text: string, pattern: RegExp) => string[]}
 */
const matches = (text, pattern) => [...text.matchAll(pattern)].map((match) => match[1]);

/** @type {(html: string) => string[]} */
const linksOfPage = (html) => matches(html, /\b(?:href|src)="([^"]*)"/g);

/**
 * The targets of the links in a script of the form, written as `[text](target)` or as `href: "target"`.
 * @type {(script: string) => string[]}
 */
const linksOfScript = (script) => {
  const code = script.replace(/^\s*(\/\/|\/?\*).*/gm, "");
  // This leaves out calls such as `places[name](plan)`, and groups in regular expressions.
  const inProse = matches(code, /(?<![\w)\]])\[[^\]\n]+\]\(([^()[\\\s]+)\)/g);
  return [...inProse, ...matches(code, /\bhref: ["`]([^"`]+)/g)];
};

const READMES = execFileSync("git", ["ls-files", "clients/*/README.md", "crates/client/README.md"], { cwd: ROOT })
  .toString()
  .trim()
  .split("\n");

const FORM_LINKS = filesIn(FORM, /\.js$/).flatMap((file) => linksOfScript(read(FORM, file)));

/**
 * Follows links, with their anchors, from the page that shows the form.
 * @type {(links: string[]) => import("node:child_process").SpawnSyncReturns<string>}
 */
const followFromForm = (links) => {
  const page = pathToFileURL(join(BOOK, "deployment.html"));
  const input = links.map((link) => `[link](${new URL(link, page)})\n`).join("");
  const options = ["--offline", "--include-fragments", "--no-progress", "--default-extension", "md", "-"];
  return spawnSync("lychee", options, { input, encoding: "utf8" });
};

/**
 * Loads the book's index and search library as its pages do. The result returns a term's hits, best first.
 * @type {() => (term: string) => string[]}
 */
const loadSearch = () => {
  const window = { search: {} };
  runInNewContext(read(BOOK, filesIn(BOOK, /^searchindex.*\.js$/)[0]), { window });
  const { index, doc_urls: addresses, search_options: options } = window.search;

  const elasticlunr = require(join(BOOK, filesIn(BOOK, /^elasticlunr.*\.js$/)[0]));
  const loaded = elasticlunr.Index.load(index);
  return (term) => loaded.search(term, options).map(({ ref }) => addresses[ref]);
};

test("no link leads to the placeholder host", () => {
  // A script writes the sidebar.
  const pages = filesIn(BOOK, /\.html$|^toc.*\.js$/);
  assert.ok(pages.includes("print.html"));

  const links = pages.flatMap((page) => linksOfPage(read(BOOK, page)).map((link) => `${page}: ${link}`));
  const toPlaceholder = [...links, ...FORM_LINKS].filter((link) => link.includes("ticketing.example"));
  assert.deepEqual(toPlaceholder, []);
});

test("a guide that shows the placeholder host begins by installing from the reader's clone", () => {
  for (const readme of READMES.filter((readme) => read(ROOT, readme).includes("ticketing.example"))) {
    const [introduction, command] = read(ROOT, readme).split("```");

    assert.match(introduction, /<!-- from clone: \w+ -->\s+$/, `${readme} must begin with a command for a clone`);
    assert.match(introduction, /`PATH\/TO\/ticketing`/, `${readme} must say what to replace`);
    assert.match(command, /PATH\/TO\/ticketing\b/, readme);
    // Go's module path contains the host too, but Go doesn't fetch a module that is replaced.
    assert.doesNotMatch(introduction + command, /ticketing\.example(?!\/ticketing-client)/, readme);
  }
});

test("the README of each client and adapter is in the sidebar", () => {
  const pages = linksOfPage(read(BOOK, "toc.html")).filter((link) => link.endsWith(".html"));
  const titles = pages.flatMap((page) => matches(read(BOOK, page), /<h1 id=[^>]*><a [^>]*>([^<]*)/g));

  for (const readme of READMES) {
    const [title] = matches(read(ROOT, readme), /^# (.*)/g);
    assert.ok(titles.includes(title), `${readme} is not in the book; add it to docs/src/SUMMARY.md`);
  }
});

test("the guides of all clients have the same sections", () => {
  const [clients] = matches(read(__dirname, "src/SUMMARY.md"), /^# Clients$([^]*?)^# /gm);
  const guides = matches(clients, /\((.*\.md)\)/g);
  assert.notDeepEqual(guides, []);

  for (const guide of guides) {
    assert.deepEqual(matches(read(__dirname, "src", guide), /^## (.*)/gm), SECTIONS, guide);
  }
});

test("a search for a language or a task finds its page among the first hits", () => {
  const search = loadSearch();

  for (const [term, page] of Object.entries(SEARCHES)) {
    const hits = search(term).slice(0, HIT_COUNT_MAX);
    const isFound = hits.some((hit) => hit.startsWith(page));
    assert.ok(isFound, `a search for ${term} finds ${hits.join(", ")}`);
  }
});

test("the links of the deployment form work", () => {
  assert.notDeepEqual(FORM_LINKS, []);

  const { status, stdout, stderr } = followFromForm(FORM_LINKS);
  assert.equal(status, 0, stdout + stderr);
});

test("a dead link or anchor in the deployment form is noticed", () => {
  for (const target of ["#missing", "systemd.html#missing", "missing.html", "systemd.md"]) {
    for (const script of [`prose("See [this](${target}).")`, `element("a", { href: "${target}" })`]) {
      const { status, stdout } = followFromForm(linksOfScript(script));
      assert.notEqual(status, 0, script);
      assert.ok(stdout.includes(target), stdout);
    }
  }
});
