// A read-only npm registry on loopback with the packages of a folder. It prints its URL, and ends with its input: registry.mjs FOLDER

import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readFileSync, readdirSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";

/** Package managers may hold back what is new. */
const PUBLISHED = "2020-01-01T00:00:00.000Z";

const folder = process.argv[2];
/** @type {Map<string, string | Buffer>} */
const answers = new Map();
const server = createServer((request, response) => {
  const answer = answers.get(request.url ?? "");
  response.writeHead(answer === undefined ? 404 : 200).end(answer ?? "{}");
});

server.listen(0, "127.0.0.1", () => {
  const url = `http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (server.address()).port}`;
  for (const file of readdirSync(folder).filter((name) => name.endsWith(".tgz"))) {
    const path = join(folder, file);
    const content = readFileSync(path);
    const manifest = JSON.parse(execFileSync("tar", ["-xzOf", path, "package/package.json"], { encoding: "utf8" }));
    const { name, version, platforms } = manifest;
    // That package is only installed from its file.
    if (platforms !== undefined) continue;
    const dist = { tarball: `${url}/-/${file}`, integrity: `sha512-${createHash("sha512").update(content).digest("base64")}` };
    const versions = { [version]: { ...manifest, dist } };
    answers.set(`/${name}`, JSON.stringify({ name, "dist-tags": { latest: version }, versions, time: { [version]: PUBLISHED } }));
    answers.set(`/-/${file}`, content);
  }
  console.log(url);
});
process.stdin.on("end", () => process.exit()).resume();
