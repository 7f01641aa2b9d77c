"""The rules of promises.py. If they were too lenient, the random programs would prove nothing."""

import math

from programs import Step
from promises import Call, promised_until


def call(action: str, seconds: float, began: float, outcome: bool | float | str = True) -> Call:
    """Return a call that takes 1 s."""
    return Call(Step(action, seconds), began, began + 1, outcome)


def ends(*later: Call, lease: float = math.inf) -> list[float | None]:
    """Return the promises of an acquire for 10 s at time 0, and those of the later calls."""
    calls = [call("acquire", 10, 0), *later]
    return [promised_until(one, calls, lease) for one in calls]


def test_only_a_success_promises_anything() -> None:
    assert ends(call("owned", 0, 2), call("deadline", 0, 4, 9.5)) == [10, 2, 9.5]
    assert ends(call("owned", 0, 2, False), call("add", 5, 4, "LockError")) == [10, None, None]


def test_overlapping_additions_add_up() -> None:
    assert ends(call("add", 5, 2), call("add", 7, 2.5)) == [10, 15, 22]
    assert ends(call("reacquire", 10, 2), call("add", 7, 4)) == [10, 12, 19]


def test_a_disturbed_program_gets_one_lease() -> None:
    assert ends(call("extend", 50, 2), call("add", 50, 4), lease=12) == [10, 14, 16]


def test_a_shorter_extension_counts_even_if_it_fails() -> None:
    shorter = call("extend", 4, 2, "cancelled")
    assert ends(shorter, call("add", 5, 2.5)) == [6, None, 6]
    assert ends(shorter, call("add", 5, 4)) == [6, None, 11]


def test_a_release_takes_back_earlier_and_overlapping_promises() -> None:
    assert ends(call("release", 0, 2), call("extend", 10, 2.5)) == [2, 2, 2]


def test_only_some_calls_promise_anything_after_a_release() -> None:
    release = call("release", 0, 2, "cancelled")
    assert ends(release, call("owned", 0, 4), call("reacquire", 10, 6)) == [2, None, 4, 16]
    assert ends(release, call("deadline", 0, 4, 9.5), call("release", 0, 6))[2:] == [None, None]
