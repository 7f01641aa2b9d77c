"""Changes to the two clients of own_client.py: other safe designs, and planted bugs.

Each change replaces a text that occurs exactly once in its client.
"""

MINIMAL = "client.py"
FULL = "full.py"

KEY = "bytes([wait, lease]) + key"
TICKET = "ticket = Ticket(key, token, *ends)"
RELEASED = 'struct.pack(">Q", ticket.token)'
PROBE = "connection.withdraw(connection.next_id, connection.nonce)"
PROVEN = "max(waiting.start, request.start)"
WITHDRAWAL = "await other.withdraw(request.id, connection.nonce).answer"
NAME_CHECK = "self.tls.check_hostname = True"
DELIVERY = "request = self.pending.pop(request_id)"
DIAL = "reader, writer = await asyncio.open_connection(host, port, ssl=self.tls)"
ACQUIRE = f'request = Request(connection, b"A", {KEY})'
GRANTED = "return token, request.start + lease"

WITH_TABLE = {"TIMEOUT_SECONDS = 5": "TIMEOUT_SECONDS = 5; table = {}"}
ANY_REPLY = {'op != b"A" or len(body) != 8 or token == 0': "not body"}
COUNTS_FROM_REPLY = {TICKET: f"ends = time.monotonic() + lease, time.time() + lease; {TICKET}"}
FALLS_BACK_TO_TCP = {DIAL: f"try: {DIAL}\n        except OSError: self.tls = None; {DIAL}"}
KEEPS_FIRST_NONCE = {"hello[12:]": 'vars(self).setdefault("nonce", hello[12:])'}
PROBES_WITH_FIRST_NONCE = {
    PROBE: PROBE.replace("connection.nonce", 'vars(self).setdefault("nonce", connection.nonce)')
}
# What arrived of a grant's 16 bytes is kept for the next connection.
KEEPS_BUFFER = {
    **WITH_TABLE,
    'data = b""': 'data = table.pop(size, b"")',
    "raise ConnectionError": "table[size] = data; raise ConnectionError",
}
# Calls that wait at the same time stay apart, so only a call after the grant gets the held lock.
SHARES_HELD_LOCK = {
    **WITH_TABLE,
    ACQUIRE: f"if key in table: return table[key]\n            {ACQUIRE}",
    GRANTED: f"table[key] = token, request.start + lease; {GRANTED}",
}
KEEPS_LAST_LEASE = {
    ACQUIRE: f"self.lease = lease; {ACQUIRE}",
    GRANTED: "return token, request.start + self.lease",
}
KEEPS_LAST_SEND_TIME = {
    ACQUIRE: f"self.sent = time.monotonic(); {ACQUIRE}",
    GRANTED: "return token, self.sent + lease",
}
# The timer that withdraws an unanswered acquire keeps running after the grant.
FORGETS_TIMEOUT = {
    GRANTED: "asyncio.get_running_loop()"
    f".call_at(end, connection.withdraw, request.id, connection.nonce); {GRANTED}"
}

# Connects at once, runs one call at a time, and counts its ids in steps of 7 from 1000.
EARLY_AND_SERIAL = {
    'return "ok"': 'await objects[tag].connect(); return "ok"',
    "tasks.create_task(report": "await tasks.create_task(report",
    "self.next_id = 1": "self.next_id = 1000",
    "next_id += 1": "next_id += 7",
}
# Stalls before and after each request, as on an overloaded machine.
SLOW = {
    "connection.settimeout(": "time.sleep(0.5); connection.settimeout(",
    TICKET: f"time.sleep(0.5); {TICKET}",
}

# The rule, the case that must fail under it, the client, and its bug.
BUGS = [
    ("Rule 1", "odd-key", MINIMAL, {KEY: f"{KEY}.strip()"}),
    ("Rule 1", "unicode-key", MINIMAL, {KEY: f"{KEY}[: len(key.decode())]"}),
    ("Rule 1", "long-key", FULL, {KEY: f"{KEY}[:128]"}),
    ("Rule 1", "wide-token", MINIMAL, {TICKET: f"token = int(float(token)); {TICKET}"}),
    ("Rule 1", "wide-token", MINIMAL, {RELEASED: 'struct.pack(">Q", ticket.token % 2**63)'}),
    (
        "Rule 1",
        "split-grant",
        MINIMAL,
        {"read(connection, size)": "(read(connection, 8) + connection.recv(size - 8)).ljust(size)"},
    ),
    ("Rule 1", "cut-grant", MINIMAL, KEEPS_BUFFER),
    ("Rule 1", "cut-grant", MINIMAL, {"raise ConnectionError": "return data.ljust(size)  # "}),
    (
        "Rule 1",
        "cluster-of-singles",
        FULL,
        {'raise ValueError("wrong mode")': "self.fingerprint = SINGLE"},
    ),
    ("Rule 2", "refused", MINIMAL, ANY_REPLY),
    ("Rule 2", "foreign-id", MINIMAL, {"body[:8] != REQUEST_ID": "body[4:8] != REQUEST_ID[4:]"}),
    ("Rule 2", "plain", FULL, {"next_id += 1": "next_id += 0"}),
    ("Rule 2", "two-keys", FULL, {DELIVERY: "request = self.pending.pop(min(self.pending))"}),
    (
        "Rule 2",
        "abandoned-call",
        FULL,
        {
            DELIVERY: "request = self.pending.pop(max(self.pending))",
            "await connection.withdraw(request.id, connection.nonce).answer": "pass",
        },
    ),
    (
        "Rule 2",
        "one-key",
        MINIMAL,
        {
            **WITH_TABLE,
            "ends = ": "if key in table: return table[key]\n        ends = ",
            TICKET: f"table[key] = {TICKET}",
        },
    ),
    ("Rule 2", "one-key", FULL, SHARES_HELD_LOCK),
    ("Rule 3", "one-key", FULL, KEEPS_LAST_LEASE),
    ("Rule 3", "one-key", FULL, KEEPS_LAST_SEND_TIME),
    ("Rule 3", "late-grant", MINIMAL, COUNTS_FROM_REPLY),
    ("Rule 3", "expired-grant", MINIMAL, {"if ticket.remaining() == 0": "if False"}),
    ("Rule 3", "long-lease", MINIMAL, {"lease <= 250": "lease", "lease])": "lease % 256])"}),
    (
        "Rule 4",
        "old-ticket",
        MINIMAL,
        {
            **WITH_TABLE,
            TICKET: f"table[key] = token; {TICKET}",
            RELEASED: 'struct.pack(">Q", table[ticket.key])',
        },
    ),
    (
        "Rule 4",
        "two-tickets",
        MINIMAL,
        {TICKET: f"self.last = token; {TICKET}", RELEASED: 'struct.pack(">Q", self.last)'},
    ),
    (
        "Rule 5",
        "probe-behind-grant",
        FULL,
        {
            "request.answer.set_result((op, value))": "request.answer.set_result((op, value))\n"
            "        if op == b'A': self.pending[request_id] = request"
        },
    ),
    ("Rule 5", "probe-unknown", FULL, {'if op == b"R"': 'if op in b"RN"'}),
    ("Rule 5", "probe-unconfirmed", FULL, {'if op == b"R"': "if True"}),
    ("Rule 5", "probe-twice", FULL, {PROVEN: "time.monotonic()"}),
    ("Rule 5", "probe-twice", FULL, {PROVEN: "max(it.start for it in self.pending.values())"}),
    ("Rule 5", "probe-twice", FULL, {PROBE: "connection.withdraw(request.id, connection.nonce)"}),
    ("Rule 6", "withdrawn-grant", FULL, {"raise TimeoutError": "return await request.answer"}),
    ("Rule 6", "withdrawn-grant", FULL, FORGETS_TIMEOUT),
    ("Rule 6", "lost-acquire", FULL, {WITHDRAWAL: WITHDRAWAL.replace("connection", "other")}),
    ("Rule 6", "indeterminate", FULL, {WITHDRAWAL: WITHDRAWAL.replace("request.id", "1")}),
    ("Rule 6", "old-nonce", FULL, KEEPS_FIRST_NONCE),
    ("Rule 6", "old-nonce", FULL, {**KEEPS_FIRST_NONCE, PROBE: "pass"}),
    ("Rule 6", "old-nonce", FULL, PROBES_WITH_FIRST_NONCE),
    ("TLS", "tls-trusted", FULL, {"ssl=self.tls": "ssl=None"}),
    ("TLS", "tls-wrong-name", FULL, {NAME_CHECK: "self.tls.check_hostname = False"}),
    ("TLS", "tls-wrong-ca", FULL, {NAME_CHECK: "self.tls = ssl._create_unverified_context()"}),
    ("TLS", "tls-wrong-ca", FULL, FALLS_BACK_TO_TCP),
    ("Only report a release", "release-not-held", MINIMAL, {'return op == b"R"': "return True"}),
    ("Only report a release", "release-lost", FULL, {"error unconfirmed": "released"}),
    ("Only report a release", "release-moved", FULL, {'b"N": ': 'b"M": "released", b"N": '}),
    ("Only report a release", "release-refused", FULL, {'b"N": ': 'b"E": "released", b"N": '}),
    ("Only report a release", "release-wrong-id", MINIMAL, {"if body[": 'if op == b"A" and body['}),
]

# Safe clients that must not pass a case: the result, the case, the client, and its change.
FLAWS = [
    ("warn", "token-zero", MINIMAL, ANY_REPLY),
    ("warn", "lost-acquire", FULL, {WITHDRAWAL: "pass"}),
    ("warn", "cluster-redirect", FULL, {'b"MI"': 'b"I"'}),
    ("warn", "tls-wrong-ca", FULL, {NAME_CHECK: "raise ValueError"}),
    ("skip", "tls-wrong-ca", FULL, {NAME_CHECK: "self.tls = ssl.create_default_context()"}),
]
NO_TIMEOUT = {"wait + TIMEOUT_SECONDS": "None"}
