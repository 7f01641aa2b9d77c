// The protocol's test vectors that the conformance scenarios can't replay, or only with another request id.

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { checkVerdict, proofFor, type Expected } from "../src/handshake.js";
import { encodeAcquire, encodeRelease, ProtocolError, ReplyDecoder } from "../src/protocol.js";
import type { Reply, VoterCount } from "../src/protocol.js";

interface Case {
  id: string;
  direction: "hello" | "proof" | "reply" | "request" | "result";
  voter_count: VoterCount;
  fields?: Record<string, string[] | string>;
  hex: string;
  expect: "ok" | "reject";
}

const DIRECTORY = new URL("../../../../../vectors/", import.meta.url);

const cases = readdirSync(DIRECTORY)
  .filter((name) => name.endsWith(".json"))
  .flatMap((name) => (JSON.parse(readFileSync(new URL(name, DIRECTORY), "utf8")) as { cases: Case[] }).cases);

function select(isWanted: (vector: Case) => boolean): Case[] {
  const selected = cases.filter(isWanted);
  assert.ok(selected.length > 0);
  return selected;
}

function decode({ hex, voter_count: voterCount }: Case): Reply[] {
  const replies: Reply[] = [];
  new ReplyDecoder(voterCount).push(Buffer.from(hex, "hex"), (reply) => replies.push(reply));
  return replies;
}

test("request ids keep all 64 bits", () => {
  for (const vector of select(({ expect, fields }) => expect === "ok" && Number(fields?.["request_id"]) > 255)) {
    const { id, fields, hex } = vector;
    if (vector.direction === "request") {
      assert.equal(encodeRequest(fields!).toString("hex"), hex, id);
    } else {
      const [requestId, token] = [fields!["request_id"], fields!["token"]].map((text) => BigInt(text as string));
      assert.deepEqual(decode(vector), [{ op: fields!["op"], requestId, token }], id);
    }
  }

  // This reply has only the lower half of its request's id.
  const [halved] = select(({ id }) => id === "invalid-correlation-004");
  assert.deepEqual(decode(halved!), [{ op: "A", requestId: 1n, token: 9n }]);
});

test("a cluster of one node", () => {
  for (const vector of select(({ voter_count: voterCount }) => voterCount === 1)) {
    const { id, direction, expect, hex } = vector;
    if (direction === "reply" && expect === "reject") assert.throws(() => decode(vector), ProtocolError, id);
    if (direction === "proof" && expect === "ok") checkProof(vector);
    if (direction === "hello" && expect === "ok") {
      proofFor(Buffer.from(hex, "hex"), { mode: "cluster", voterCount: 1, fingerprint: Buffer.alloc(32) }, Buffer.alloc(0));
    }
  }
});

test("an unknown result of the handshake is refused", () => {
  for (const { id, hex } of select(({ direction }) => direction === "result")) {
    assert.throws(() => checkVerdict(Number.parseInt(hex, 16)), ProtocolError, id);
  }
});

function encodeRequest(fields: Record<string, string[] | string>): Buffer {
  const keyHex = fields["key_hex"] as string | undefined;
  const keys = keyHex === undefined ? (fields["keys_hex"] as string[]) : [keyHex];
  const bytes = keys.map((hex) => Buffer.from(hex, "hex"));
  const requestId = BigInt(fields["request_id"] as string);
  if (fields["op"] === "A" || fields["op"] === "S") {
    return encodeAcquire(requestId, Number(fields["wait"]), Number(fields["lease"]), bytes);
  }
  return encodeRelease(requestId, BigInt(fields["token"] as string), bytes);
}

function checkProof({ id, fields, hex }: Case): void {
  const field = (name: string): string => fields![name] as string;
  const slot = Number(field("slot"));
  const fingerprint = Buffer.from(field("fingerprint_hex"), "hex");
  const expected: Expected = { mode: "cluster", voterCount: 1, fingerprint };
  const identity = Buffer.from([0, Number(field("version")), 1, slot]);
  const hello = Buffer.concat([Buffer.from("TCKCLI3\0"), identity, Buffer.from(field("nonce_hex"), "hex")]);
  assert.equal(proofFor(hello, expected, Buffer.from(field("token_hex"), "hex")).toString("hex"), hex, id);
}
