"""Shows on a real server why docs/src/write-a-client.md has its rules, and tests the page's client.

Run it under `ticketing-server dev --long-holds`, with the page's client.py on the PYTHONPATH.
"""

import hmac
import os
import socket
import struct
import time
import unittest
from collections.abc import Callable
from unittest import mock
from urllib.parse import unquote_to_bytes, urlsplit

from client import FINGERPRINT, Client, LockError, read

URL = urlsplit(os.environ["TICKETING_URL"])
CLIENT = Client((URL.hostname, URL.port), unquote_to_bytes(URL.username or ""))
WAIT_SECONDS = 60
LEASE_SECONDS = 200


class OnOneConnection(unittest.TestCase):
    """Sends frames by hand, with the page's client as the rival."""

    def setUp(self):
        self.key = self.id().encode()
        self.socket = self.enterContext(socket.create_connection(CLIENT.address, WAIT_SECONDS))

        hello = read(self.socket, 28)
        message = b"TCK/CLIENT/AUTH3" + hello[8:11] + FINGERPRINT + hello[11:]
        self.socket.sendall(hmac.digest(CLIENT.client_token, message, "sha256"))
        self.assertEqual(read(self.socket, 1), b"\1")
        self.nonce = hello[12:]

    def send(self, op, request_id, fields):
        self.socket.sendall(struct.pack(">cHQ", op, 8 + len(fields), request_id) + fields)

    def acquire(self, request_id, lease=LEASE_SECONDS, suffix=b""):
        self.send(b"A", request_id, bytes([WAIT_SECONDS, lease]) + self.key + suffix)

    def withdraw(self, request_id, target):
        self.send(b"R", request_id, struct.pack(">Qx", target) + self.nonce.hex().encode())

    def renew(self, request_id, token):
        self.send(b"G", request_id, token + b"\2\1 " + bytes([len(self.key)]) + self.key)

    def expect(self, op, request_id):
        seen, size, seen_id = struct.unpack(">cHQ", read(self.socket, 11))
        self.assertEqual((seen, seen_id), (op, request_id))
        return read(self.socket, size - 8)

    def await_reply(self):
        self.socket.recv(1, socket.MSG_PEEK)

    def rival(self, suffix=b""):
        return CLIENT.acquire(self.key + suffix, WAIT_SECONDS, LEASE_SECONDS)

    def test_1_a_trimmed_key_is_another_lock(self):
        self.rival(b"\t")

        self.acquire(1)
        self.expect(b"A", 1)

    def test_2_a_reused_id_gets_the_grant_of_the_earlier_request(self):
        first = self.rival()
        second = self.rival(b"2")
        self.acquire(1)
        self.acquire(1, suffix=b"2")

        CLIENT.release(first)
        self.expect(b"A", 1)
        self.assertTrue(CLIENT.release(second))

    def test_3_and_5_a_grant_and_a_probe_behind_it_can_be_read_after_the_lease(self):
        self.acquire(1, lease=1)
        self.await_reply()
        self.rival()

        self.withdraw(2, 2)
        self.expect(b"A", 1)
        self.expect(b"R", 2)

    def test_4_a_release_works_before_its_answer_is_read(self):
        self.acquire(1)
        self.send(b"R", 2, self.expect(b"A", 1) + self.key)

        self.rival()
        self.expect(b"R", 2)

    def test_5_a_probe_of_a_waiter_is_answered_before_the_grant(self):
        holder = self.rival()
        self.acquire(1)
        self.withdraw(2, 2)
        self.expect(b"R", 2)

        self.assertTrue(CLIENT.release(holder))
        self.expect(b"A", 1)

    def test_6_a_withdrawal_frees_a_grant_that_arrives_before_its_answer(self):
        self.acquire(1)
        self.await_reply()
        self.withdraw(2, 1)

        self.rival()
        self.expect(b"A", 1)
        self.expect(b"R", 2)

    def test_7_a_confirmed_renewal_can_be_read_after_its_lease(self):
        self.acquire(1, lease=5)
        token = self.expect(b"A", 1)
        self.renew(2, token)

        self.rival()
        self.expect(b"G", 2)

        self.renew(3, token)
        self.expect(b"N", 3)


def in_forked_child(work: Callable[[], object]) -> str:
    """Returns the `repr` of the work's result or exception."""
    reading, writing = os.pipe()
    child = os.fork()
    if child == 0:
        try:
            os.write(writing, repr(work()).encode())
        except Exception as error:
            os.write(writing, repr(error).encode())
        finally:
            os._exit(0)

    os.close(writing)
    os.waitpid(child, 0)
    with open(reading) as pipe:
        return pipe.read()


class WhatTheCommandCannotSee(unittest.TestCase):
    def setUp(self):
        self.ticket = CLIENT.acquire(self.id().encode(), 0, LEASE_SECONDS)
        self.assertGreater(self.ticket.remaining(), 0)

    def test_a_sleeping_machine_ends_the_lock_for_good(self):
        with mock.patch("time.time", return_value=time.time() + LEASE_SECONDS):
            self.assertEqual(self.ticket.remaining(), 0)
        self.assertEqual(self.ticket.remaining(), 0)

    def test_a_wall_clock_that_goes_back_adds_no_time(self):
        with mock.patch("time.time", return_value=0):
            self.assertLess(self.ticket.remaining(), LEASE_SECONDS)

    def test_a_failed_release_ends_the_lock(self):
        unreachable = mock.patch("socket.create_connection", side_effect=TimeoutError)
        with unreachable, self.assertRaisesRegex(LockError, "no answer"):
            CLIENT.release(self.ticket)
        self.assertEqual(self.ticket.remaining(), 0)

    def test_a_forked_child_does_not_release_its_parents_lock(self) -> None:
        released = in_forked_child(lambda: CLIENT.release(self.ticket))

        with self.assertRaisesRegex(LockError, "answered b'T'"):
            CLIENT.acquire(self.ticket.key, 0, LEASE_SECONDS)
        self.assertEqual(released, "False")
        self.assertTrue(CLIENT.release(self.ticket))

    def test_a_forked_child_has_no_time_left_on_its_parents_lock(self) -> None:
        self.assertEqual(in_forked_child(self.ticket.remaining), "0")

    def test_a_forked_child_can_use_a_lock_of_its_own(self) -> None:
        key = self.ticket.key + b"2"

        released = in_forked_child(lambda: CLIENT.release(CLIENT.acquire(key, 0, LEASE_SECONDS)))
        self.assertEqual(released, "True")


if __name__ == "__main__":
    unittest.main()
