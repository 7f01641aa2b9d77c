"""Forks with a broker in use. The argument names the case. It prints "done" if all went well."""

import ctypes
import hmac
import multiprocessing
import os
import signal
import socket
import ssl
import subprocess
import sys
import threading
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import ticketing
from ticketing import Broker, ClosedError, Listener, Ticket
from ticketing._backends import fork, resolver
from ticketing._config.settings import Address

PATIENCE = 20

broker: Broker


def acquire(key: str, wait: float = PATIENCE) -> Ticket:
    return broker.acquire(key, wait=wait, lease=250)


def use(key: str = "k") -> int:
    ticket = acquire(key)
    assert ticket.release() is True
    return ticket.token


def fails(error: type[Exception], call: Callable[[], object]) -> bool:
    try:
        call()
    except error:
        return True
    return False


def in_fork(work: Callable[[], object]) -> None:
    """Do the work in a child that ends like a program, with the interpreter's cleanup."""
    if child := os.fork():
        assert os.waitpid(child, 0)[1] == 0
        return
    signal.alarm(2 * PATIENCE)
    try:
        work()
    except Exception:
        traceback.print_exc()
    finally:
        sys.exit()


def child_and_grandchild_have_their_own_locks() -> None:
    def descend(held: list[Ticket]) -> None:
        for ticket in held:
            assert fails(ClosedError, ticket.release)
        with broker.acquire_set([f"k{len(held)}", f"l{len(held)}"], wait=5, lease=30) as own:
            if len(held) < 2:
                in_fork(lambda: descend([*held, own]))
            assert fails(ticketing.TimeoutError, lambda: acquire(own.key, wait=0))
            assert own.release() is True

    descend([])


def closing_concerns_one_process() -> None:
    def close() -> None:
        broker.close()
        assert fails(ClosedError, use)

    def use_and_close() -> None:
        use()
        close()

    in_fork(close)
    in_fork(use_and_close)
    use_and_close()
    in_fork(lambda: fails(ClosedError, use) or print("it has opened again"))


def multiprocessing_pool() -> None:
    with acquire("parent") as ticket:
        with multiprocessing.get_context("fork").Pool(2, maxtasksperchild=2) as pool:
            assert len(set(pool.map(use, ["k"] * 8, chunksize=1))) == 8
        assert ticket.release() is True


def threads_are_inside_calls() -> None:
    stop = threading.Event()

    def work() -> None:
        while not stop.is_set():
            use("busy")

    def child() -> None:
        use("busy")
        os._exit(0)  # It must not wait for the parent's pool.

    with ThreadPoolExecutor() as pool, acquire("parent") as ticket:
        waiting = pool.submit(lambda: broker.acquire("parent", wait=255, lease=30).release())
        calls = [pool.submit(work) for _ in range(3)]
        try:
            for _ in range(10):
                in_fork(child)
        finally:
            stop.set()
        assert not waiting.done()
        assert ticket.release() is True
        assert waiting.result() is True
        for call in calls:
            call.result()


def first_calls_come_at_once() -> None:
    connected: list[int] = []

    class Counter(Listener):
        def connected(self, address: str) -> None:
            connected.append(os.getpid())

    def child() -> None:
        barrier = threading.Barrier(8)

        def first_call(_: int) -> None:
            barrier.wait()
            counted.ready(PATIENCE)

        with ThreadPoolExecutor(8) as pool:
            list(pool.map(first_call, range(8)))
        counted.close()
        assert connected.count(os.getpid()) in (1, 2)
        for thread in set(threading.enumerate()) - {threading.current_thread()}:
            thread.join()

    with Broker.from_env(listener=Counter()) as counted:
        in_fork(child)


def fork_waits_for_a_step_of_tls() -> None:
    began = threading.Event()
    under_way: list[None] = []

    def slowly(handshake: Callable[[object], None]) -> Callable[[object], None]:
        def step(tls: object) -> None:
            under_way.append(None)
            if not began.is_set():
                began.set()
                time.sleep(0.3)
            try:
                handshake(tls)
            finally:
                under_way.pop()

        return step

    broker.close()
    ssl.SSLObject.do_handshake = slowly(ssl.SSLObject.do_handshake)  # type: ignore[assignment, arg-type]
    with Broker.from_env():
        assert began.wait(PATIENCE)
        in_fork(lambda: under_way and print("a step was under way"))


def fork_waits_for_the_exit_of_a_look_ups_thread() -> None:
    # Like OpenSSL's clean-up, this destructor runs after Python has finished with the thread.
    libc = ctypes.CDLL(None)
    key = ctypes.c_uint()
    assert libc.pthread_key_create(ctypes.byref(key), libc.usleep) == 0
    threads = []

    def exit_slowly(_found: object) -> None:
        libc.pthread_setspecific(key, ctypes.c_void_p(300_000))
        threads.append(threading.get_native_id())

    resolver.look_up(Address("localhost", 1), exit_slowly)
    while any(thread.name == "ticketing-names" for thread in threading.enumerate()):
        time.sleep(0.001)

    if (child := os.fork()) == 0:
        os._exit(0)
    assert not os.access(f"/proc/self/task/{threads[0]}", os.F_OK)
    os.waitpid(child, 0)


def fork_during_a_look_up(flags: int, seconds: float, fork_wait_seconds: float) -> bool:
    """Fork while a look-up with these flags takes so long. Return whether the fork has waited."""
    parent, look_up = os.getpid(), socket.getaddrinfo
    began = threading.Event()
    under_way: list[None] = []

    def slowly(*arguments: Any, **options: Any) -> Any:
        if options["flags"] == flags and os.getpid() == parent:
            under_way.append(None)
            began.set()
            time.sleep(seconds)
            under_way.pop()
        return look_up(*arguments, **options)

    broker.close()
    socket.getaddrinfo = slowly
    vars(fork)["FORK_WAIT_SECONDS_MAX"] = fork_wait_seconds
    with Broker.from_url(os.environ["TICKETING_URL"].replace("127.0.0.1", "localhost")) as named:
        assert began.wait(PATIENCE)
        if not (child := os.fork()):
            was_under_way = bool(under_way)
            named.ready(PATIENCE)
            os._exit(was_under_way)
        return os.waitpid(child, 0)[1] == 0


def fork_waits_for_a_look_up() -> None:
    assert fork_during_a_look_up(0, 0.3, PATIENCE)


def fork_waits_for_a_numeric_look_up() -> None:
    assert fork_during_a_look_up(socket.AI_NUMERICHOST, 0.3, PATIENCE)


def fork_gives_up_on_a_look_up_that_hangs() -> None:
    assert not fork_during_a_look_up(0, 3 * PATIENCE, 0.1)


def subprocess_does_not_wait_for_a_look_up() -> None:
    """For gevent, where a wait would run other greenlets in the middle of the hooks of a fork."""
    began = threading.Event()
    may_end = threading.Event()

    def look_up() -> bool:
        with fork.fork_guard().look_up():
            began.set()
            return may_end.wait(PATIENCE)

    vars(fork)["FORK_WAIT_SECONDS_MAX"] = 2 * PATIENCE
    with ThreadPoolExecutor() as pool:
        has_outlasted_the_command = pool.submit(look_up)
        assert began.wait(PATIENCE)
        subprocess.run(["true"], check=True)
        may_end.set()
        assert has_outlasted_the_command.result()


def proof_keeps_the_lock_of_the_interpreter() -> None:
    """hmac.digest() does not, so a fork could come while it holds a lock of OpenSSL."""
    del hmac.digest
    with Broker.from_env() as another:
        another.ready(PATIENCE)


def thread_imports_nothing() -> None:
    """The lock of a module that another thread imports stays locked in a fork."""
    use()
    assert set(sys.modules) == MODULES, set(sys.modules) - MODULES


def daemon_reuses_descriptors() -> None:
    def worker(pipes: list[tuple[int, int]]) -> None:
        assert all(os.fstat(end).st_ino == os.fstat(other).st_ino for end, other in pipes)
        assert not any(os.path.samestat(os.fstat(end), os.stat(os.devnull)) for end, _ in pipes)
        use()
        os._exit(0)

    def daemon() -> None:
        os.closerange(3, 64)
        pipes = [os.pipe() for _ in range(16)]
        in_fork(lambda: worker(pipes))
        os._exit(0)

    use()
    in_fork(daemon)


def greenlet_survives() -> None:
    """For gevent, whose threads are greenlets, and so continue in a fork."""

    def child() -> None:
        time.sleep(max(0, ticket.remaining) + 0.2)
        use()
        assert set(told) <= {parent}

    parent = os.getpid()
    told: list[int] = []
    ticket = broker.acquire("parent", wait=PATIENCE, lease=2)
    ticket.on_lease_end(lambda: told.append(os.getpid()))
    use()
    in_fork(child)
    ticket.release()


if __name__ == "__main__":
    MODULES = set(sys.modules)
    with Broker.from_env() as broker:
        globals()[sys.argv[1]]()
    print("done")
