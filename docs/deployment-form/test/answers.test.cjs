// Tests how the form reads addresses, and that its secrets have the server's format.
"use strict";

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { deployment, run, PROGRAMS } = require("./handbook.cjs");

const faults = (place, ...typed) => deployment.readNodes(place, typed).faults;

test("what is proposed is right", () => {
  for (const place of Object.keys(deployment.places)) {
    for (const count of [1, 3, 5]) {
      const proposed = deployment.proposed(place, count);
      assert.deepEqual(faults(place, ...proposed), Array(count).fill(undefined), `${place} ${count}`);
    }
  }
});

test("an address is read as people write it", () => {
  const read = (text) => deployment.readNodes("shell", [text]).nodes[0];
  assert.deepEqual(read(" Locks.example "), { number: 1, host: "locks.example", port: 5225 });
  assert.deepEqual(read("localhost:7000"), { number: 1, host: "127.0.0.1", port: 7000 });
  assert.deepEqual(read("[2001:db8::1]:7000"), { number: 1, host: "[2001:db8::1]", port: 7000 });
  assert.deepEqual(read("[0:0:0:0:0:0:0:1]"), { number: 1, host: "[::1]", port: 5225 });
});

test("what is wrong with an address is said with its remedy", () => {
  const cases = [
    ["", /is missing\. Type/],
    ["http://locks.example", /Leave out everything up to/],
    ["2001:db8::1", /Put it in brackets: \[2001:db8::1\]/],
    ["two words", /is not HOST or HOST:PORT/],
    ["locks.example:", /is not HOST or HOST:PORT/],
    ["$(reboot)", /is not HOST or HOST:PORT/],
    ["5225", /is only a number\. Put the host name/],
    ["-a", /begins or ends with "-"/],
    ["a-.example:7000", /begins or ends with "-"/],
    ["256.0.0.1", /is not a valid IPv4/],
    ["127.1", /is not a valid IPv4/],
    ["010.0.0.1", /is not a valid IPv4/],
    ["0x7f000001", /is not a valid IPv4/],
    ["[1::2::3]", /is not a valid IPv6/],
    ["[0::0]", /Type the address that clients connect to/],
    [`${"a".repeat(64)}.example`, /is too long/],
    ["locks\u200b.example", /has the character U\+200B/],
    ["0.0.0.0", /Type the address that clients connect to/],
    ["locks.example:0", /from 1 to 65535\./],
    ["locks.example:65536", /from 1 to 65535\./],
  ];
  for (const [typed, expected] of cases) assert.match(faults("shell", typed)[0] ?? "", expected, typed);
  assert.match(faults("shell", "a:65000", "b", "c")[0], /from 1 to 64535, because nodes talk/);
  assert.match(faults("docker", "[2001:db8::1]", "b", "c")[0], /Type an IPv4 address/);
});

test("what is wrong with an image is said with its remedy", () => {
  const fault = (image) => deployment.readPods(image, 1).faults[0];
  const digest = `@sha256:${"0a".repeat(32)}`;
  for (const image of ["locks", " locks:1.0 ", "Registry.example:5000/a/b__c-d:V1", `locks${digest}`, `a/locks:1${digest}`]) {
    assert.equal(fault(image), undefined, image);
  }
  const cases = [
    ["", /is missing\. Use the format/],
    ["locks:", /has no tag after ":"/],
    ["locks:-1", /has an invalid tag/],
    ["locks@sha256:0a", /has an invalid digest/],
    ["@", /has an invalid digest/],
    ["https://registry.example/locks", /Leave out everything up to/],
    ["registry.example/Locks", /Type it in lower case/],
    ["-", /has the invalid part "-"/],
    ["two words", /has the invalid part "two words"/],
    ["registry.example/", /has the invalid part ""/],
    ["locks:1:2", /has the invalid part "locks:1"/],
    ["a".repeat(256), /is too long/],
    ["locks\u202e", /has the character U\+202E/],
  ];
  for (const [typed, expected] of cases) assert.match(fault(typed) ?? "", expected, typed);
});

test("nodes that cannot be together are named", () => {
  assert.match(faults("shell", "a", "b", "a")[2], /Node 3 and node 1 need the same port/);
  assert.match(faults("shell", "a", "a:6225", "b")[1], /Node 2 and node 1 need the same port/);
  assert.match(faults("systemd", "a", "a:7000", "b")[1], /Node 2 is on the same machine as node 1/);
  assert.match(faults("shell", "a", "localhost", "b")[1], /Node 2 and node 1 cannot reach each other/);
});

test("metrics need a port of their own", () => {
  const fault = (...typed) => deployment.readNodes("shell", typed, "local").faults.find(Boolean);
  assert.equal(fault("a:61535"), undefined);
  assert.match(fault("a:61536"), /from 1 to 61535, because metrics .* 4000/);
  for (const rival of ["a:9225", "a:8225"]) assert.match(fault("a", rival, "b"), /Node 2 and node 1 need the same port/);
});

test("loopback addresses share the port of metrics for the network", () => {
  const fault = (metrics) => deployment.readNodes("shell", ["127.0.0.1", "127.0.0.2", "127.0.0.3"], metrics).faults[1];
  assert.equal(fault("local"), undefined);
  assert.match(fault("network"), /Node 2 and node 1 need the same port/);
});

test("an identity is the one that the server makes of the same bytes", () => {
  const printed = run(`${PROGRAMS}/ticketing-server`, ["cluster", "new", "--slots", "a:1,b:1,c:1"]);
  const [, id] = /^TICKETING_CLUSTER_ID=(.*)$/m.exec(printed);
  const [, fingerprint] = /fingerprint=(.*)$/m.exec(printed);
  const bytes = Buffer.from(id, "hex");
  const made = deployment.identity(bytes.subarray(1, 17), Number(bytes.readBigUInt64BE(17)), bytes.readUInt32BE(25));
  assert.equal(made.id, id);
  assert.equal(made.fingerprints[3], fingerprint);
});

test("secrets are new every time", () => {
  const [one, other] = [deployment.newSecrets(), deployment.newSecrets()];
  for (const name of ["token", "peerToken"]) {
    assert.match(one[name], /^[0-9a-f]{64}$/);
    assert.notEqual(one[name], other[name]);
  }
  assert.notEqual(one.token, one.peerToken);
  assert.notEqual(one.id, other.id);
});
