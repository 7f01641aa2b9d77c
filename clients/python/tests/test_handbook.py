"""The example of the handbook's page on testing."""

import pytest

import ticketing


def test_a_seat_has_one_buyer(ticketing_broker: ticketing.Broker) -> None:
    with ticketing_broker.acquire("seat-12", wait=0, lease=30):
        with ticketing.Broker.from_env() as rival, pytest.raises(ticketing.TimeoutError):
            rival.acquire("seat-12", wait=0, lease=30)
