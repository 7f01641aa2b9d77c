// @ts-check
"use strict";

const { dirname, join } = require("node:path");
const { name: self, version, optionalDependencies, platforms } = require("./package.json");

const PROGRAMS = ["ticketing-server", "ticketing"];

/**
 * Returns the path of a native program for this machine.
 *
 * @param {string} name `ticketing-server`, or `ticketing` for the command line
 * @returns {string}
 */
function programPath(name) {
  if (!PROGRAMS.includes(name)) {
    throw new RangeError(`${self} has no program ${JSON.stringify(name)}; it has ${PROGRAMS.join(" and ")}`);
  }
  return join(platformFolder(), "bin", process.platform === "win32" ? `${name}.exe` : name);
}

/** @returns {string} */
function platformFolder() {
  const platform = `${process.platform}-${process.arch}`;
  const needed = `${self}-${platform}`;
  // The package that is installed from a file has the programs itself.
  if (platforms !== undefined) {
    if (platforms.includes(platform)) return join(__dirname, "platforms", platform);
    throw new Error(`this file of ${self} has no programs for ${platform}, only for ${platforms.join(", ")}; install one that was made for ${platform} too`);
  }
  if (!(needed in optionalDependencies)) {
    const known = Object.keys(optionalDependencies).map((one) => one.slice(self.length + 1));
    throw new Error(`${self} has no programs for ${platform}, only for ${known.join(", ")}; build them from source with cargo`);
  }
  const remedy = `install ${needed}@${version}, or install ${self} again on this machine with its optional dependencies`;
  let manifest;
  try {
    manifest = require.resolve(`${needed}/package.json`);
  } catch (cause) {
    throw new Error(`the package ${needed} with the programs is missing; ${remedy}`, { cause });
  }
  const found = require(manifest).version;
  if (found !== version) throw new Error(`the package ${needed} has version ${found}; ${remedy}`);
  return dirname(manifest);
}

module.exports = { programPath };
