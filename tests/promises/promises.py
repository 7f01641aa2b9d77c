"""Works out until when each call has promised the lock.

Times are seconds on the system's monotonic clock. If overlapping calls could have taken effect in
several orders, only what all those orders promise counts.
"""

from typing import NamedTuple

from programs import Step

#: The calls that make the lock end a given time from now.
SETTERS = ("acquire", "using", "extend", "reacquire")


class Call(NamedTuple):
    """A step that has run."""

    step: Step
    began: float
    ended: float
    #: True for a success, the time that `deadline` has returned, False, or the name of an error.
    outcome: bool | float | str


def promised_until(call: Call, calls: list[Call], lease: float) -> float | None:
    """Return the end of a call's promise, or None if it made none.

    Pass an infinite lease if nothing has disturbed the renewals.
    """
    if call.outcome is False or isinstance(call.outcome, str):
        return None

    action = call.step.action
    releases = [other for other in calls if other.step.action == "release"]
    follows_release = any(other.began < call.began for other in releases)
    if follows_release and action in ("deadline", "signal", "release"):
        return None

    if action in SETTERS:
        end = call.began + min(call.step.seconds, lease)
    elif action == "add":
        end = _added_end(call, calls, lease)
    elif action == "deadline":
        end = call.outcome
    else:
        end = call.began

    # Later and overlapping calls take a promise back, whatever their outcome.
    for other in calls:
        if other.step.action in (*SETTERS, "release") and other.ended >= call.began:
            end = min(end, other.began + other.step.seconds)
    return end


def _added_end(call: Call, calls: list[Call], lease: float) -> float:
    """Add up the time since each call that may have been the last to set the end."""
    earlier = [other for other in calls if other.began <= call.began]
    adds = [other for other in earlier if other.step.action == "add" and other.outcome is True]
    setters = [other for other in earlier if other.step.action in SETTERS]
    surely_set_at = max(
        setter.began for setter in setters if setter.outcome is True and setter.ended <= call.began
    )

    requested = min(
        setter.began
        + setter.step.seconds
        + sum(add.step.seconds for add in adds if add.began >= setter.ended)
        for setter in setters
        if setter.ended >= surely_set_at
    )
    # Any of the overlapping calls may have been the one that asked the server for the total.
    return min(requested, lease + min(add.began for add in adds if add.ended >= call.began))
