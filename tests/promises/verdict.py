"""Compares a program's promises with the time at which its rival got the key."""

import math

from contest import History
from programs import Program
from promises import promised_until

#: JavaScript's dates and timers count whole milliseconds.
ROUNDING_SECONDS_MAX = 0.003
#: A rival that enters this soon after a promise would have noticed if the lock had ended early.
CLOSE_SECONDS_MAX = 0.5


class Verdict:
    """The promises of one run of a program, and those that it broke."""

    def __init__(self, program: Program, history: History, *, is_disturbed: bool) -> None:
        self.program = program
        self._history = history
        self._rival_at = math.inf if history.rival_at is None else history.rival_at

        lease = program.lease if is_disturbed else math.inf
        ends = {call: promised_until(call, history.calls, lease) for call in history.calls}
        self._ends = {call: end for call, end in ends.items() if end is not None}
        self._broken = [
            call for call, end in self._ends.items() if end > self._rival_at + ROUNDING_SECONDS_MAX
        ]
        self.has_failed = bool(self._broken or history.error)

    def evidence(self) -> list[str]:
        """Return the action of each checked promise, and what made the check a demanding one."""
        if self._history.rival_at is None:
            return []

        found = [call.step.action for call in self._ends]
        if self._rival_at - max(self._ends.values()) < CLOSE_SECONDS_MAX:
            found.append("close rival")
        if any(end > call.ended + self.program.lease for call, end in self._ends.items()):
            found.append("beyond the lease")
        return found

    def __str__(self) -> str:
        program, calls = self.program, self._history.calls
        start = min((call.began for call in calls), default=0)
        rows = [(self._rival_at, self._history.error or "THE RIVAL HAS THE KEY")]
        for call in calls:
            outcome = call.outcome
            if not isinstance(outcome, bool | str):
                outcome = f"{outcome - start:.3f}"
            text = f"{call.step}: {outcome} at {call.ended - start:.3f}"
            if call in self._ends:
                text += f", promised until {self._ends[call] - start:.3f}"
            rows.append((call.began, f"{text}  <-- BROKEN" if call in self._broken else text))

        lines = [
            f"seed {program.seed}: {program.adapter}, timeout {program.timeout} s, lease "
            f"{program.lease} s, hold_max {program.hold_max}, may queue: {program.may_queue}",
            *(f"{at - start:9.3f}  {text}" for at, text in sorted(rows)),
        ]
        if self._history.error:
            lines.append(f"the whole program: {'; '.join(map(str, program.steps))}")
        return "\n".join(
            [*lines, f"to run it again: .ci/checks/promises.sh --only {program.seed}\n"]
        )
