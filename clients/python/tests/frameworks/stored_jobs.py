"""Jobs for a store of APScheduler, which finds them again by their names."""

from ticketing import Broker
from ticketing.jobs import run_once

#: The test puts its broker here.
BROKERS: list[Broker] = []


def broker() -> Broker:
    """Return the test's broker."""
    return BROKERS[0]


@run_once(broker, "decorated", hold_min=200)
def decorated() -> str:
    """Its wrapper has taken its place."""
    return "done"


def rebound() -> str | None:
    """Its wrapper takes its place by an assignment."""
    return "done"


rebound = run_once(broker, "rebound", hold_min=200)(rebound)


def bare() -> str:
    """It keeps its place, beside its wrappers."""
    return "done"


wrapped = run_once(broker, "report.daily", hold_min=200)(bare)
wrapped_again = run_once(broker, "report.weekly", hold_min=200)(bare)
