// TLS 1.2 and 1.3: verification of the authority and the host name.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { SecureVersion } from "node:tls";
import { Broker, type TicketingError, type TlsOptions } from "../src/index.js";
import { connect, serve } from "./support/broker.js";
import { ScriptedServer } from "./support/server.js";

interface Certificates {
  ca: Buffer;
  otherCa: Buffer;
  cert: Buffer;
  key: Buffer;
}

let directory: string;
let certificates: Certificates;

function openssl(...args: string[]): void {
  execFileSync("openssl", args, { cwd: directory, stdio: ["ignore", "ignore", "pipe"] });
}

before(() => {
  directory = mkdtempSync(join(tmpdir(), "ticketing-tls-"));
  const key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"];
  for (const name of ["ca", "other"]) {
    openssl("req", "-x509", ...key, "-days", "2", "-subj", `/CN=${name}`, "-keyout", `${name}.key`, "-out", `${name}.pem`);
  }
  writeFileSync(join(directory, "san"), "subjectAltName=DNS:locks.test,IP:127.0.0.1\n");
  openssl("req", ...key, "-subj", "/CN=leaf", "-keyout", "leaf.key", "-out", "leaf.csr");
  openssl(
    "x509",
    "-req",
    "-in",
    "leaf.csr",
    "-CA",
    "ca.pem",
    "-CAkey",
    "ca.key",
    "-days",
    "2",
    "-extfile",
    "san",
    "-out",
    "leaf.pem",
  );
  const read = (name: string): Buffer => readFileSync(join(directory, name));
  certificates = { ca: read("ca.pem"), otherCa: read("other.pem"), cert: read("leaf.pem"), key: read("leaf.key") };
});

after(() => rmSync(directory, { recursive: true, force: true }));

/** Connects over TLS. Returns "ok", or the name of the error and the part of its message about the cause. */
async function attempt(tls: TlsOptions | true, version: SecureVersion): Promise<string> {
  const { cert, key } = certificates;
  const server = await ScriptedServer.start({ tls: { cert, key, minVersion: version, maxVersion: version } });
  const broker = new Broker({ addresses: server.address, tls });
  try {
    return await broker.ready(1.5).then(
      () => "ok",
      (error: unknown) => {
        const { code, message } = error as TicketingError;
        return `${code}: ${/does not match certificate|certificate/.exec(message)?.[0] ?? message}`;
      },
    );
  } finally {
    await broker.close();
    await server.stop();
  }
}

for (const version of ["TLSv1.2", "TLSv1.3"] as const) {
  test(`${version}: the right authority is accepted, by address and by name`, async () => {
    assert.equal(await attempt({ ca: certificates.ca }, version), "ok");
    assert.equal(await attempt({ ca: certificates.ca, serverName: "locks.test" }, version), "ok");
  });

  test(`${version}: another authority is refused`, async () => {
    assert.equal(await attempt({ ca: certificates.otherCa }, version), "NotConnected: certificate");
    assert.equal(await attempt(true, version), "NotConnected: certificate");
  });

  test(`${version}: another host name is refused`, async () => {
    assert.equal(
      await attempt({ ca: certificates.ca, serverName: "elsewhere.test" }, version),
      "NotConnected: does not match certificate",
    );
  });
}

test("the reason for a refused certificate has the remedy", async () => {
  const { ca, otherCa, cert, key } = certificates;
  const { address } = await serve({ tls: { cert, key } });
  const reasonFor = (tls: TlsOptions): Promise<string> =>
    new Promise((resolve) => connect(address, { tls, listener: { disconnected: ({ reason }) => resolve(reason) } }));
  assert.match(
    await reasonFor({}),
    /^[^;]* is from a CA that this client doesn't trust; add the parameter ca=PATH to the URL; also check that the server sends any intermediate certificate \(.+\)$/,
  );
  assert.match(
    await reasonFor({ ca: otherCa }),
    /^[^;]* doesn't trust; check the file that ca= names, and restart this program if that file has changed; also check that the server sends any intermediate certificate \(.+\)$/,
  );
  assert.match(
    await reasonFor({ ca, serverName: "elsewhere.test" }),
    /^[^;]*; connect to a name in the certificate, set the TLS server name/,
  );
});

test("the reason for an expired CA asks for a restart", async () => {
  const read = (name: string): Buffer =>
    readFileSync(new URL(`../../../../../vectors/inputs/certificates/${name}`, import.meta.url));
  const { address } = await serve({ tls: { cert: read("by-expired-root.pem"), key: read("server.key") } });
  const tls = { ca: read("expired-root.pem"), serverName: "locks.example" };
  const reason = await new Promise<string>((resolve) =>
    connect(address, { tls, listener: { disconnected: (event) => resolve(event.reason) } }),
  );
  assert.match(reason, /machine's clock; restart this program after changing its CA file/);
});

test("authorities are accepted as people save them, as a value and as a file", async () => {
  const { ca, otherCa, key } = certificates;
  const untidy = `\ufeff${otherCa.toString()}text\n${key.toString()}\ufeff${ca.toString().trim()}`.replaceAll("\n", " \r\r\t");
  const caFile = join(directory, "untidy.pem");
  writeFileSync(caFile, Buffer.from(untidy, "utf16le").swap16());
  const trusted = ca.toString().replaceAll("CERTIFICATE", "TRUSTED CERTIFICATE");
  for (const tls of [{ ca: untidy }, { ca: Buffer.from(untidy, "utf16le") }, { caFile }, { ca: trusted }]) {
    assert.equal(await attempt(tls, "TLSv1.3"), "ok");
  }
});
