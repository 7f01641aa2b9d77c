"""The conformance driver, which calls the public API. The contract is conformance/DRIVER.md.

It drives the asyncio client, or the blocking client with the argument "blocking".
"""

import asyncio
import ssl
import sys
import threading
from collections import deque
from collections.abc import Callable, Coroutine
from pathlib import Path
from time import perf_counter_ns, sleep
from typing import Any

sys.path.insert(0, str(Path(__file__).parent / "src"))

import ticketing

TERMS = ("wait_ms", "wait_max_ms", "lease", "budget_ms", "hold_max")
KNOWN = {
    "open": {
        "explain",
        "url",
        "addrs",
        "mode",
        "fingerprint",
        "token",
        "tls",
        "server_name",
        "name",
        "pending",
        "events",
    },
    "ready": {"explain", "broker", "timeout_ms"},
    "acquire": {"explain", "broker", "key", "drop", *TERMS},
    "acquire-set": {"explain", "broker", "keys", *TERMS},
    "block": {"explain", "broker", "key", "wait_ms", "lease", "work_ms", "hold_max", "fail"},
    "cancel": {"target"},
    "release": {"explain", "ticket"},
    "drop": {"ticket"},
    "lease-end": {"ticket"},
    "remaining": {"ticket"},
    "events": {"broker"},
    "close": {"broker"},
    "pairs": {"broker", "key", "callers", "count", "shared"},
}

EVENTS = ("connected", "disconnected", "acquired", "acquire_failed", "released")

# How many released tickets are kept. With all of them, garbage collection would stall a long run.
RELEASED_COUNT_MAX = 1000

Options = dict[str, str]


class BadCommandError(Exception):
    """The contract has no such command."""


class WorkError(Exception):
    """The error of a block with fail=yes."""


def name(error: BaseException) -> str:
    """Return the name of an error in the contract."""
    if isinstance(error, ticketing.RejectedError):
        return f"Rejected {error.code.value}"
    if isinstance(error, asyncio.CancelledError):
        return "Cancelled"
    if isinstance(error, (BadCommandError, KeyError, ValueError)) and not isinstance(
        error, ticketing.TicketingError
    ):
        return "BadCommand"
    return type(error).__name__.removesuffix("Error")


def failure(tag: str, error: BaseException, explain: bool) -> str:
    """Return the outcome of a command that has failed."""
    if isinstance(error, WorkError):
        return f"{tag} failed"
    outcome = f"{tag} error {name(error)}"
    if explain and name(error) != "BadCommand":
        return f"{outcome} message={(str(error) or name(error)).encode().hex()}"
    return outcome


def refusal(line: str, error: BaseException) -> str:
    """Return the outcome of a command that has failed at once."""
    words = line.split(" ")
    return failure(words[1] if len(words) > 1 else line, error, "explain=yes" in words)


def parse(line: str) -> tuple[str, str, Options]:
    verb, tag, *words = line.split(" ")
    options = dict(word.split("=", 1) for word in words if "=" in word)
    if len(options) != len(words) or verb not in KNOWN or options.keys() - KNOWN[verb]:
        raise BadCommandError(line)
    return verb, tag, options


def write(text: str) -> None:
    sys.stdout.write(text + "\n")
    sys.stdout.flush()


def text(digits: str) -> str:
    """Decode a key or a name. Bytes that are not UTF-8 cannot be passed as a str."""
    try:
        return bytes.fromhex("" if digits == "-" else digits).decode()
    except UnicodeDecodeError as error:
        raise ticketing.InvalidInputError("the key is not UTF-8") from error


def context(kind: str) -> bool | str | ssl.SSLContext:
    if kind in ("off", "system"):
        return kind == "system"
    if kind == "insecure":
        insecure = ssl.create_default_context()
        insecure.check_hostname = False
        insecure.verify_mode = ssl.CERT_NONE
        return insecure
    if kind.startswith("ca:"):
        return kind.removeprefix("ca:")
    raise BadCommandError(kind)


class Counter(ticketing.Listener):
    """Counts events."""

    def __init__(self) -> None:
        self.counts = dict.fromkeys(EVENTS, 0)

    def connected(self, *_: object) -> None:
        self.counts["connected"] += 1

    def disconnected(self, *_: object) -> None:
        self.counts["disconnected"] += 1

    def acquired(self, *_: object) -> None:
        self.counts["acquired"] += 1

    def acquire_failed(self, *_: object) -> None:
        self.counts["acquire_failed"] += 1

    def released(self, *_: object) -> None:
        self.counts["released"] += 1

    def __str__(self) -> str:
        """Return the counts in the form of the contract."""
        return " ".join(f"{event}={count}" for event, count in self.counts.items())


def settings(options: Options) -> dict[str, Any]:
    """Return the arguments of a broker for the options of an open command."""
    if "url" in options:
        return {"url": options["url"]}
    cluster = {"single": False, "cluster": True}[options["mode"]]
    given: dict[str, Any] = {
        "addresses": options["addrs"].replace("%20", " ").replace("%09", "\t").split(","),
        "fingerprint": options.get("fingerprint", "") if cluster else options.get("fingerprint"),
        "ssl": context(options.get("tls", "off")),
        "server_hostname": options.get("server_name"),
    }
    if "token" in options:
        given["token"] = bytes.fromhex(options["token"].replace("-", ""))
    if "name" in options:
        given["client_name"] = text(options["name"])
    if "pending" in options:
        given["pending_limit"] = int(options["pending"])
    if options.get("events") == "yes":
        given["listener"] = Counter()
    return given


def terms(options: Options) -> dict[str, Any]:
    return {
        "wait": int(options["wait_ms"]) / 1000,
        "lease": int(options["lease"]),
        "budget": int(options.get("budget_ms", "0")) / 1000,
        "hold_max": int(options["hold_max"]) if "hold_max" in options else None,
        "wait_max": int(options["wait_max_ms"]) / 1000 if "wait_max_ms" in options else None,
    }


def keys(options: Options) -> list[str]:
    return [text(digits) for digits in options["keys"].split(",") if digits]


def granted(tag: str, ticket: ticketing.Ticket | ticketing.AsyncTicket) -> str:
    return f"{tag} granted token={ticket.token} remaining_ms={int(ticket.remaining * 1000)}"


def remaining(tag: str, ticket: ticketing.Ticket | ticketing.AsyncTicket) -> str:
    return f"{tag} remaining ms={max(0, int(ticket.remaining * 1000))}"


def shares(options: Options) -> list[tuple[str, int]]:
    """Return the key and the number of pairs of each caller."""
    callers, count = int(options["callers"]), int(options["count"])
    prefix, is_shared = text(options["key"]), "shared" in options
    return [
        (prefix + str(0 if is_shared else caller), (count + callers - 1 - caller) // callers)
        for caller in range(callers)
    ]


def pairs_outcome(tag: str, options: Options, failed: int, began: int, waits: list[int]) -> str:
    """Return the outcome of the pairs that have just ended."""
    times = f"nanoseconds={perf_counter_ns() - began} waits={','.join(map(str, waits))}"
    return f"{tag} pairs count={options['count']} failed={failed} {times}"


class Tickets[T](dict[str, T]):
    """The tickets, by the tags of their acquires."""

    def __init__(self) -> None:
        super().__init__()
        self.released: deque[str] = deque()

    def for_release(self, tag: str) -> T:
        """Return a ticket, and forget one that was released long ago."""
        self.released.append(tag)
        if len(self.released) > RELEASED_COUNT_MAX:
            self.pop(self.released.popleft(), None)
        return self[tag]


class AsyncDriver:
    """Drives AsyncBroker."""

    def __init__(self) -> None:
        self.brokers: dict[str, ticketing.AsyncBroker] = {}
        self.tasks: dict[str, asyncio.Task[None]] = {}
        self.tickets: Tickets[ticketing.AsyncTicket] = Tickets()
        self.listeners: dict[str, Counter | None] = {}

    async def run(self) -> None:
        """Read commands until the end of input."""
        loop = asyncio.get_running_loop()
        reader = asyncio.StreamReader(limit=1 << 20)
        await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), sys.stdin)
        while line := (await reader.readline()).decode().rstrip("\n"):
            self.command(line)
        for task in self.tasks.values():
            task.cancel()
        for broker in self.brokers.values():
            await broker.close()

    def command(self, line: str) -> None:
        try:
            verb, tag, options = parse(line)
            if verb == "open":
                given = settings(options)
                create = ticketing.AsyncBroker.from_url if "url" in given else ticketing.AsyncBroker
                self.brokers[tag] = create(**given)
                self.listeners[tag] = given.get("listener")
                write(f"{tag} ok")
            elif verb == "cancel":
                self.tasks[options["target"]].cancel()
                write(f"{tag} ok")
            elif verb == "drop":
                self.tickets[options["ticket"]].abandon()
                write(f"{tag} ok")
            elif verb == "lease-end":
                self.tickets[options["ticket"]].on_lease_end(lambda: write(f"{tag} ended"))
            elif verb == "remaining":
                write(remaining(tag, self.tickets[options["ticket"]]))
            elif verb == "events":
                write(f"{tag} events {self.listeners[options['broker']]}")
            else:
                work: Callable[[str, Options], Coroutine[Any, Any, str]]
                work = getattr(self, verb.replace("-", "_"))
                task = asyncio.create_task(self.answer(work, tag, options))
                task.add_done_callback(lambda task: self.ended(task, tag, options))
                self.tasks[tag] = task
        except Exception as error:
            write(refusal(line, error))

    def ended(self, task: asyncio.Task[None], tag: str, options: Options) -> None:
        self.tasks.pop(tag, None)
        if task.cancelled():  # before it began
            write(failure(tag, asyncio.CancelledError(), options.get("explain") == "yes"))

    async def answer(
        self, work: Callable[[str, Options], Coroutine[Any, Any, str]], tag: str, options: Options
    ) -> None:
        try:
            write(await work(tag, options))
        except (Exception, asyncio.CancelledError) as error:
            write(failure(tag, error, options.get("explain") == "yes"))

    async def ready(self, tag: str, options: Options) -> str:
        await self.brokers[options["broker"]].ready(int(options["timeout_ms"]) / 1000)
        return f"{tag} ok"

    async def acquire(self, tag: str, options: Options) -> str:
        broker = self.brokers[options["broker"]]
        if "drop" in options:
            self.tickets[options["drop"]].abandon()
        self.tickets[tag] = await broker.acquire(text(options["key"]), **terms(options))
        return granted(tag, self.tickets[tag])

    async def acquire_set(self, tag: str, options: Options) -> str:
        broker = self.brokers[options["broker"]]
        self.tickets[tag] = await broker.acquire_set(keys(options), **terms(options))
        return granted(tag, self.tickets[tag])

    async def block(self, tag: str, options: Options) -> str:
        async with self.brokers[options["broker"]].acquire(text(options["key"]), **terms(options)):
            await asyncio.sleep(int(options["work_ms"]) / 1000)
            if options.get("fail") == "yes":
                raise WorkError
        return f"{tag} ok"

    async def release(self, tag: str, options: Options) -> str:
        released = await self.tickets.for_release(options["ticket"]).release()
        return f"{tag} {'released' if released else 'not-held'}"

    async def close(self, tag: str, options: Options) -> str:
        await self.brokers[options["broker"]].close()
        return f"{tag} ok"

    async def pairs(self, tag: str, options: Options) -> str:
        broker = self.brokers[options["broker"]]
        is_shared = "shared" in options
        waits: list[int] = []

        async def caller(key: str, count: int) -> int:
            failed = 0
            for _ in range(count):
                try:
                    asked = perf_counter_ns()
                    ticket = await broker.acquire(key, wait=5, lease=30)
                    if is_shared:
                        waits.append(perf_counter_ns() - asked)
                    failed += not await ticket.release()
                except ticketing.TicketingError:
                    failed += 1
            return failed

        began = perf_counter_ns()
        failed = sum(await asyncio.gather(*(caller(*share) for share in shares(options))))
        return pairs_outcome(tag, options, failed, began, waits)


class BlockingDriver:
    """Drives Broker."""

    def __init__(self) -> None:
        self.brokers: dict[str, ticketing.Broker] = {}
        self.cancellations: dict[str, ticketing.Cancellation] = {}
        self.tickets: Tickets[ticketing.Ticket] = Tickets()
        self.listeners: dict[str, Counter | None] = {}

    def run(self) -> None:
        """Read commands until the end of input."""
        for line in sys.stdin:
            self.command(line.rstrip("\n"))
        for cancellation in list(self.cancellations.values()):
            cancellation.cancel()
        for broker in self.brokers.values():
            broker.close()

    def command(self, line: str) -> None:
        try:
            verb, tag, options = parse(line)
            if verb == "open":
                given = settings(options)
                create = ticketing.Broker.from_url if "url" in given else ticketing.Broker
                self.brokers[tag] = create(**given)
                self.listeners[tag] = given.get("listener")
                write(f"{tag} ok")
            elif verb == "cancel":
                self.cancellations[options["target"]].cancel()
                write(f"{tag} ok")
            elif verb == "drop":
                self.tickets[options["ticket"]].abandon()
                write(f"{tag} ok")
            elif verb == "lease-end":
                self.tickets[options["ticket"]].on_lease_end(lambda: write(f"{tag} ended"))
            elif verb == "remaining":
                write(remaining(tag, self.tickets[options["ticket"]]))
            elif verb == "events":
                write(f"{tag} events {self.listeners[options['broker']]}")
            else:
                if verb.startswith("acquire"):
                    self.cancellations[tag] = ticketing.Cancellation()
                work: Callable[[str, Options], str] = getattr(self, verb.replace("-", "_"))
                threading.Thread(target=self.answer, args=(work, tag, options), daemon=True).start()
        except Exception as error:
            write(refusal(line, error))

    def answer(self, work: Callable[[str, Options], str], tag: str, options: Options) -> None:
        try:
            write(work(tag, options))
        except Exception as error:
            write(failure(tag, error, options.get("explain") == "yes"))
        self.cancellations.pop(tag, None)

    def ready(self, tag: str, options: Options) -> str:
        self.brokers[options["broker"]].ready(int(options["timeout_ms"]) / 1000)
        return f"{tag} ok"

    def acquire(self, tag: str, options: Options) -> str:
        broker = self.brokers[options["broker"]]
        if "drop" in options:
            self.tickets[options["drop"]].abandon()
        self.tickets[tag] = broker.acquire(
            text(options["key"]), **terms(options), cancellation=self.cancellations[tag]
        )
        return granted(tag, self.tickets[tag])

    def acquire_set(self, tag: str, options: Options) -> str:
        broker = self.brokers[options["broker"]]
        self.tickets[tag] = broker.acquire_set(
            keys(options), **terms(options), cancellation=self.cancellations[tag]
        )
        return granted(tag, self.tickets[tag])

    def block(self, tag: str, options: Options) -> str:
        with self.brokers[options["broker"]].acquire(text(options["key"]), **terms(options)):
            sleep(int(options["work_ms"]) / 1000)
            if options.get("fail") == "yes":
                raise WorkError
        return f"{tag} ok"

    def release(self, tag: str, options: Options) -> str:
        released = self.tickets.for_release(options["ticket"]).release()
        return f"{tag} {'released' if released else 'not-held'}"

    def close(self, tag: str, options: Options) -> str:
        self.brokers[options["broker"]].close()
        return f"{tag} ok"

    def pairs(self, tag: str, options: Options) -> str:
        broker = self.brokers[options["broker"]]
        is_shared = "shared" in options
        waits: list[int] = []
        failures: list[int] = []

        def caller(key: str, count: int) -> None:
            failed = 0
            for _ in range(count):
                try:
                    asked = perf_counter_ns()
                    ticket = broker.acquire(key, wait=5, lease=30)
                    if is_shared:
                        waits.append(perf_counter_ns() - asked)
                    failed += not ticket.release()
                except ticketing.TicketingError:
                    failed += 1
            failures.append(failed)

        threads = [threading.Thread(target=caller, args=share) for share in shares(options)]
        began = perf_counter_ns()
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        return pairs_outcome(tag, options, sum(failures), began, waits)


if __name__ == "__main__":
    if sys.argv[1:] == ["blocking"]:
        BlockingDriver().run()
    else:
        asyncio.run(AsyncDriver().run())
