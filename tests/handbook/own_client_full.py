"""A second client and driver for own_client.py, with all that the page's client leaves out.

It pipelines concurrent calls over one connection, and has probes, withdrawals, TLS and clusters.
"""

import asyncio
import hashlib
import hmac
import itertools
import ssl
import struct
import sys
import time
from contextlib import suppress

SINGLE = hashlib.sha256(b"ticketing/single/v3").hexdigest()
TIMEOUT_SECONDS = 5
GRACE_SECONDS = 2
PROBE_PAUSE_SECONDS = 1
ERRORS = (OSError, EOFError, ValueError)


class Request:
    def __init__(self, connection, op, fields):
        self.id = connection.next_id
        self.start = time.monotonic()
        self.answer = asyncio.get_running_loop().create_future()

        connection.next_id += 1
        connection.pending[self.id] = self
        connection.writer.write(struct.pack(">cHQ", op, 8 + len(fields), self.id) + fields)


class Connection:
    def __init__(self, reader, writer, nonce):
        self.writer = writer
        self.nonce = nonce
        self.next_id = 1
        self.pending = {}
        self.reading = asyncio.create_task(self.read(reader))

    async def read(self, reader):
        with suppress(KeyError, *ERRORS):
            while True:
                op, size = struct.unpack(">cH", await reader.readexactly(3))
                body = await reader.readexactly(size)
                if op != b"L":
                    self.deliver(op, int.from_bytes(body[:8]), int.from_bytes(body[8:]))

        self.writer.close()
        for request in self.pending.values():
            request.answer.set_result((b"I", 0))

    def deliver(self, op, request_id, value):
        request = self.pending.pop(request_id)
        request.answer.set_result((op, value))

        if op == b"R":
            for waiting in self.pending.values():
                waiting.start = max(waiting.start, request.start)

    def release(self, token, key):
        return Request(self, b"R", struct.pack(">Q", token) + key)

    def withdraw(self, request_id, nonce):
        return self.release(request_id, b"\0" + nonce.hex().encode())


class Client:
    def __init__(self, options):
        self.addresses = itertools.cycle(options["addrs"].split(","))
        self.mode = int(options["mode"] == "cluster")
        self.fingerprint = options.get("fingerprint", SINGLE)
        self.token = bytes.fromhex(options["token"])
        self.connection = None
        self.connecting = asyncio.Lock()

        self.tls = None
        if "tls" in options:
            self.tls = ssl.create_default_context(cafile=options["tls"].removeprefix("ca:"))
            self.tls.check_hostname = True

    async def connect(self):
        async with self.connecting, asyncio.timeout(TIMEOUT_SECONDS):
            if not self.connection or self.connection.writer.is_closing():
                self.connection = await self.dial(*next(self.addresses).split(":"))
            return self.connection

    async def dial(self, host, port):
        reader, writer = await asyncio.open_connection(host, port, ssl=self.tls)
        hello = await reader.readexactly(28)
        if hello[10] != self.mode:
            raise ValueError("wrong mode")

        message = b"TCK/CLIENT/AUTH3" + hello[8:11] + bytes.fromhex(self.fingerprint) + hello[11:]
        writer.write(hmac.digest(self.token, message, "sha256"))
        if await reader.readexactly(1) != b"\1":
            raise ValueError("wrong token")
        return Connection(reader, writer, hello[12:])

    async def acquire(self, key, wait, lease):
        lease = min(lease, 250)
        end = time.monotonic() + wait + GRACE_SECONDS

        while time.monotonic() < end:
            connection = await self.connect()
            request = Request(connection, b"A", bytes([wait, lease]) + key)
            op, token = await self.answer(connection, request, end)
            if op == b"A" and token and time.monotonic() < request.start + lease:
                return token, request.start + lease
            if op not in b"MI":
                break

            connection.writer.close()
            if op == b"I":
                other = await self.connect()
                await other.withdraw(request.id, connection.nonce).answer
        raise ValueError("no lock")

    async def answer(self, connection, request, end):
        while True:
            await asyncio.wait([request.answer], timeout=PROBE_PAUSE_SECONDS)
            if request.answer.done():
                return request.answer.result()

            if time.monotonic() > end:
                await connection.withdraw(request.id, connection.nonce).answer
                raise TimeoutError
            connection.withdraw(connection.next_id, connection.nonce)

    async def release(self, token, key):
        connection = await self.connect()
        op, _ = await connection.release(token, key).answer
        return {b"R": "released", b"N": "not-held"}.get(op, "error unconfirmed")


async def run(objects, verb, tag, options):
    if verb == "open":
        objects[tag] = Client(options)
        return "ok"

    if verb == "acquire":
        client = objects[options["broker"]]
        key = bytes.fromhex(options["key"])
        wait = int(options["wait_ms"]) // 1000
        token, end = await client.acquire(key, wait, int(options["lease"]))
        objects[tag] = client, token, key
        return f"granted token={token} remaining_ms={int((end - time.monotonic()) * 1000)}"

    client, token, key = objects[options["ticket"]]
    return await client.release(token, key)


async def report(objects, verb, tag, *words):
    try:
        outcome = await run(objects, verb, tag, dict(word.split("=", 1) for word in words))
    except ERRORS as error:
        outcome = f"error {error!r}"
    print(tag, outcome, flush=True)


async def main():
    objects = {}
    async with asyncio.TaskGroup() as tasks:
        while line := await asyncio.to_thread(sys.stdin.readline):
            tasks.create_task(report(objects, *line.split()))


asyncio.run(main())
