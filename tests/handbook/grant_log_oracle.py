"""Judges a timeline of `ticketing-server history` by what the clients really held.

A timeline is wrong if a real lock in its range is neither listed nor inside a gap, if a row is
false, or if a time is over a second late without saying so. It must not hide the holder or name
a wrong one, unless it says that the holder is uncertain. All times here are seconds since 1970.
A client can't see the instant of a grant or an end, so it records bounds for both.
"""

import bisect
import collections
import contextlib
import dataclasses
import datetime
import itertools
import math
import re
import threading
import time

from ticketing import ReleaseUnconfirmedError

LATE_SECONDS_MAX = 1
# A timeline shows whole milliseconds.
ROUNDING_SECONDS = 0.001
WATCH_PAUSE_SECONDS = 0.02
STALL_SECONDS_MIN = 0.2
FIELDS = ("client", "application", "name", "how")
FIELD = re.compile(rf'[ "]({"|".join(FIELDS)})(?:=|":)"?([^"\s]+)')


@dataclasses.dataclass
class Hold:
    """A lock that a client has received."""

    keys: tuple[str, ...]
    name: str
    token: int
    asked: float
    received: float
    # Each way in which the lock may have ended, with the earliest time for that way.
    endings: dict[str, float]
    ended_max: float = math.inf

    def release(self, ticket):
        """Release the lock, and record what the answer proves."""
        began = time.time()
        self.endings["released"] = began
        with contextlib.suppress(ReleaseUnconfirmedError):
            # False proves less, because the client's own first attempt may have freed the key.
            if ticket.release():
                self.endings = {"released": began}
            self.ended_max = time.time()

    def force(self, cluster, slot):
        """Free the lock's first key as an operator, and return whether the node confirmed that."""
        self.endings.setdefault("revoked", time.time())
        try:
            cluster.admin(slot, "release", self.keys[0], "--token", str(self.token))
        except AssertionError:
            return False

        # The command also succeeds if the lease expires first, so that remains possible.
        self.ended_max = time.time()
        return True


class Record:
    """What the clients have held. Inside a `with` block, it also notices stalls of the machine."""

    def __init__(self):
        self.holds = []
        self.stalls = []

    def __enter__(self):
        self._is_over = threading.Event()
        self._watcher = threading.Thread(target=self._watch)
        self._watcher.start()
        return self

    def __exit__(self, *_):
        self._is_over.set()
        self._watcher.join()

    def _watch(self):
        last = time.time()
        while not self._is_over.is_set():
            time.sleep(WATCH_PAUSE_SECONDS)
            now = time.time()
            if now - last >= STALL_SECONDS_MIN:
                self.stalls.append((last, now))
            last = now

    def acquire(self, broker, name, keys, *, wait, lease):
        """Acquire the keys for the client with this name, and return the ticket and its hold."""
        asked = time.time()
        if len(keys) == 1:
            ticket = broker.acquire(keys[0], wait=wait, lease=lease)
        else:
            ticket = broker.acquire_set(keys, wait=wait, lease=lease)

        hold = Hold(tuple(keys), name, ticket.token, asked, time.time(), {"expired": asked + lease})
        self.holds.append(hold)
        return ticket, hold

    def is_late(self, shown, latest):
        """Whether a time is too long after the latest possible one. Stalls don't count."""
        stalled = sum(max(0, min(shown, end) - max(latest, start)) for start, end in self.stalls)
        return shown - latest - stalled > LATE_SECONDS_MAX


def seconds(text):
    """Parse a time of the JSON output."""
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z", text), text
    return datetime.datetime.fromisoformat(text).timestamp()


def locks(rows):
    """Return the rows that are locks."""
    return [row for row in rows if row["row"] == "lock"]


def is_uncertain(rows):
    """Return whether a timeline says that the holder is uncertain."""
    return any("uncertain" in row for row in rows)


def lines_by_token(texts):
    """Return all lines of these logs that mention each token, as one text for each token."""
    lines = collections.defaultdict(str)
    for text in texts:
        for line in text.splitlines(keepends=True):
            if token := re.search(r'\btoken(?:=|":")(\d+)', line):
                lines[int(token[1])] += line
    return lines


class Oracle:
    """Judges timelines of one key. Its locks must come from servers that never forgot one."""

    def __init__(self, record, key):
        self.record = record
        self.key = key
        self.by_token = {hold.token: hold for hold in record.holds}
        self.tokens = sorted(hold.token for hold in record.holds if key in hold.keys)

    def holder(self, at):
        """Return the hold that certainly had the key at this time, if there is one."""
        holds = map(self.by_token.get, self.tokens)
        return next((h for h in holds if h.received < at < min(h.endings.values())), None)

    def faults(self, rows, lines, *, at, limit):
        """Yield a kind and a description for each fault. `lines` is from `lines_by_token`."""
        for row in locks(rows):
            yield from self._false_words(row, lines[int(row["token"])])
            yield from self._false_times(row)
        yield from self._false_shape(rows, limit)
        yield from self._missing_locks(rows, at)
        if at and not is_uncertain(rows):
            yield from self._false_holder(rows, at)

    def _bounds(self, token):
        """Return the earliest and latest time of a grant, and the latest time of its end.

        Tokens grow, and a key has one holder. So this also works for a grant that no client got.
        """
        index = bisect.bisect_left(self.tokens, token)
        earlier = self.by_token[self.tokens[index - 1]] if index else None
        granted_min = min(earlier.endings.values()) if earlier else -math.inf

        index = bisect.bisect_right(self.tokens, token)
        later = self.by_token[self.tokens[index]] if index < len(self.tokens) else None
        ended_max = later.received if later else math.inf

        if hold := self.by_token.get(token):
            return max(granted_min, hold.asked), hold.received, min(ended_max, hold.ended_max)
        return granted_min, ended_max, ended_max

    def _false_words(self, row, lines):
        hold = self.by_token.get(int(row["token"]))
        own = re.findall(rf'a lock (?:was granted|has ended).*"{self.key}".*', lines)
        if not own or (hold and self.key not in hold.keys):
            yield "false", f"this is no lock of the key: {row}"

        # Clients don't know their own addresses, and a lost log takes some fields with it.
        logged, due = FIELD.findall(lines), FIELD.findall("\n".join(own))
        for field in FIELDS:
            if field in row and (field, row[field]) not in logged:
                yield "false", f"the logs don't have this {field}: {row}"
            if field not in row and field in dict(due):
                yield "false", f"the logs have the {field}, but the row doesn't: {row}"

        if hold and row.get("name", hold.name) != hold.name:
            yield "false", f"the holder was {hold.name}: {row}"
        if hold and "how" in row:
            _, _, ended_max = self._bounds(hold.token)
            if row["how"] not in hold.endings or hold.endings[row["how"]] > ended_max:
                yield "false", f"{hold} did not end like this: {row}"

        # An operator's line also appears if the lock ended in another way before it took effect.
        is_forced = "an operator has released" in lines and row.get("how", "revoked") == "revoked"
        names_operator = row.get("revoked_by", "").startswith("uid ")
        if names_operator and not is_forced:
            yield "false", f"the logs show no forced release: {row}"
        if is_forced and "how" in row and not names_operator:
            yield "false", f"the logs show who forced this release: {row}"

    def _false_times(self, row):
        token = int(row["token"])
        granted_min, granted_max, ended_max = self._bounds(token)
        hold = self.by_token.get(token)
        ended_min = hold.endings.get(row.get("how"), granted_min) if hold else granted_min

        for event, earliest, latest in [
            ("granted", granted_min, granted_max),
            ("ended", ended_min, ended_max),
        ]:
            if not (text := row.get(event) or row.get(f"{event}_before")):
                continue
            shown = seconds(row.get(f"{event}_latest", text))
            if shown + ROUNDING_SECONDS < earliest:
                yield "false", f"{event} is {earliest - shown:.3f} s too early: {row}"
            shown = seconds(row.get(f"{event}_earliest", text))
            if event in row and self.record.is_late(shown, latest):
                yield "late", f"{event} is {shown - latest:.3f} s late: {row}"

    def _false_holder(self, rows, at):
        """Check the answer against the lock that certainly had the key at this time."""
        holder = self.holder(at)
        # A line can be written late without a mark if the whole machine stalls.
        is_near_stall = any(
            start - LATE_SECONDS_MAX < at < end + LATE_SECONDS_MAX
            for start, end in self.record.stalls
        )
        if not holder or is_near_stall:
            return

        for row in locks(rows):
            granted = seconds(row.get("granted") or row["granted_before"])
            is_named = "ended" in row and granted + ROUNDING_SECONDS <= at < seconds(row["ended"])
            if is_named and int(row["token"]) != holder.token:
                yield "wrong", f"the holder was {holder}: {row}"

    def _false_shape(self, rows, limit):
        if not rows or "lock" in (rows[0]["row"], rows[-1]["row"]):
            yield "shape", "the record's ends aren't marked"
        if len({row["token"] for row in locks(rows)}) < len(locks(rows)):
            yield "shape", "a lock is listed twice"
        if len(locks(rows)) < limit and any(row["row"] == "more" for row in rows):
            yield "shape", "there are more locks, but the limit isn't reached"

        for row, following in itertools.pairwise(rows):
            if row["row"] == following["row"] == "lock" and "how" not in row:
                yield "missing", f"an end is neither shown nor inside a gap: {row}"

    def _missing_locks(self, rows, at):
        shown = [int(row["token"]) for row in locks(rows)]
        unlisted = sorted(set(self.tokens) - set(shown))

        # The gaps' times are too coarse for short locks, so their places must be right as well.
        for row, following in itertools.pairwise(rows):
            if row["row"] == following["row"] == "lock":
                low, high = int(row["token"]), int(following["token"])
                if low > high or any(low < token < high for token in self.tokens):
                    yield "missing", f"{high} wasn't the next lock after {low}, and there's no gap"

        # A `more` row stands for the locks between the two that are listed around it.
        due = unlisted
        for index in (index for index, row in enumerate(rows) if row["row"] == "more"):
            low = max((int(row["token"]) for row in locks(rows[:index])), default=-math.inf)
            high = min((int(row["token"]) for row in locks(rows[index:])), default=math.inf)
            due = [token for token in due if not low < token < high]

        holder = self.holder(at) if at else None
        if holder and holder.token in unlisted and not is_uncertain(rows):
            due.append(holder.token)

        gaps = [
            (
                seconds(row["from"]) if "from" in row else -math.inf,
                seconds(row["to"]) if "to" in row else math.inf,
            )
            for row in rows
            if row["row"] == "gap"
        ]
        for token in due:
            if not any(self._is_inside(token, *gap) for gap in gaps):
                yield "missing", f"neither listed nor inside a gap: {self.by_token[token]}"

    def _is_inside(self, token, start, end):
        granted_min, granted_max, _ = self._bounds(token)
        # A gap begins at the time of a line, which may be a little late too.
        return granted_min <= end + ROUNDING_SECONDS and not self.record.is_late(start, granted_max)
