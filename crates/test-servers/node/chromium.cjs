// Finds the browser for the tests of pages.
"use strict";

const { execFileSync } = require("node:child_process");

/** Playwright's options for the program in `CHROMIUM`, or else `chromium` on the path. Its sandbox does not start as root. */
const chromiumOptions = () => ({
  executablePath: process.env.CHROMIUM ?? execFileSync("which", ["chromium"], { encoding: "utf8" }).trim(),
  chromiumSandbox: process.getuid() !== 0,
});

module.exports = { chromiumOptions };
