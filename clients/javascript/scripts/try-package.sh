#!/usr/bin/env bash
# Installs the package in an empty project, and uses it as an ES module and as CommonJS: try-package.sh DIR
. "$(dirname "$0")/../../scripts/try-package.sh"
program example.mjs
npm init --yes >/dev/null
# A new Next.js project has these types.
npm install --silent --no-audit --no-fund --save-dev @types/node@^20
npm install --silent --no-audit --no-fund "$packages/ticketing-client-$version.tgz"
node example.mjs
cat >example.cjs <<JS
const { Broker } = require("ticketing-client");

async function main() {
  const broker = new Broker({ addresses: "127.0.0.1:$TICKETING_PORT" });
  await broker.withLock("order-1234", { wait: 5, lease: 30 }, () => console.log("and as CommonJS"));
  await broker.close();
}
main();
JS
node example.cjs

npm install --silent --no-audit --no-fund node-cron@4.7.0
cp "$client/test/programs/adapters.mjs" .
"${CONFORMANCE_SERVER:-$root/target/debug/ticketing-server}" dev --long-holds -- node adapters.mjs
