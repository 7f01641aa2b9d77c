"""Locks, jobs and blocks whose release or first renewal gets no answer from a real server."""

import asyncio
from collections.abc import Iterator

import pytest

from proxy import Proxy
from ticketing import AsyncBroker, Broker
from ticketing.jobs import run_once
from ticketing.locks import AsyncLock, Lock, LockError
from ticketing.testing import DevServer


@pytest.fixture
def proxy(ticketing_server: DevServer, monkeypatch: pytest.MonkeyPatch) -> Iterator[Proxy]:
    # The proxy looks only at the first answer of each read, which could be the one to the name.
    monkeypatch.setenv("TICKETING_CLIENT_NAME", "off")
    with Proxy(ticketing_server) as started:
        started.kept_opcode = b"R"
        yield started


@pytest.mark.parametrize("closes", [True, False], ids=["lost connection", "frozen disk"])
def test_a_repeated_release_is_no_loss_of_a_lock(
    proxy: Proxy, caplog: pytest.LogCaptureFixture, closes: bool
) -> None:
    proxy.closes = closes
    with Broker(proxy.address) as broker, Lock(broker, "k", 200, blocking=False):
        pass
    assert proxy.kept_count
    assert not caplog.records


def test_a_repeated_release_is_no_loss_of_a_job_a_block_or_an_asyncio_lock(
    proxy: Proxy, caplog: pytest.LogCaptureFixture
) -> None:
    async def main() -> None:
        async with AsyncBroker(proxy.address) as broker, AsyncLock(broker, "k", 200):
            pass

    asyncio.run(main())
    with Broker(proxy.address) as broker:
        assert run_once(broker, "job", hold_min=0, lease=200)(lambda: "done")() == "done"
        with broker.acquire("block", wait=0, lease=200):
            pass
    assert proxy.kept_count >= 3
    assert not caplog.records


@pytest.mark.ticketing(long_holds=True)
def test_an_extension_without_an_answer_fails_and_leaves_the_lock_its_time(proxy: Proxy) -> None:
    proxy.kept_opcode, proxy.closes = b"G", False
    with Broker(proxy.address) as broker, Lock(broker, "k", 200, blocking=False) as lock:
        assert lock.ticket is not None
        end = lock.ticket.valid_before
        with pytest.raises(LockError, match="no server has confirmed"):
            lock.extend(600)
        assert lock.ticket.valid_before == end
        proxy.kept_opcode = None
        assert lock.extend(600)
