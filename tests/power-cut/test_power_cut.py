"""Tests the library with Python processes that write, and kill themselves."""

import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest

SOURCE = pathlib.Path(__file__).with_name("power_cut.c")
PRELUDE = """
import errno, os, threading, time
def create(name, flags=0): return os.open(name, os.O_WRONLY | os.O_CREAT | flags)
def sync_names(): os.fsync(os.open(".", os.O_RDONLY))
def fault(text):
    with open(os.environ["POWER_CUT_FAULT"], "w") as file: file.write(text)
"""


class PowerCut(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.library = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()), "power_cut.so")
        options = ["-shared", "-fPIC", "-O1", "-Wall", "-Wextra", "-Werror"]
        subprocess.run(["cc", *options, "-o", cls.library, SOURCE], check=True)

    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.directory = self.home / "state"
        self.directory.mkdir()
        (self.directory / "old").write_bytes(b"0123456789")

    def run_and_kill(self, code):
        variables = {
            "LD_PRELOAD": self.library,
            "POWER_CUT_DIRECTORY": self.directory,
            "POWER_CUT_DISK": self.home / "disk",
            "POWER_CUT_FAULT": self.home / "fault",
        }
        command = [sys.executable, "-S", "-c", f"{PRELUDE}\n{code}\nos.kill(os.getpid(), 9)"]
        ended = subprocess.run(command, cwd=self.directory, env=os.environ | variables, timeout=60, check=False)
        self.assertEqual(ended.returncode, -signal.SIGKILL)

    def files(self):
        return {path.name: path.read_bytes() for path in self.directory.iterdir()}

    def cut(self):
        shutil.rmtree(self.directory)
        (self.home / "disk/synced").rename(self.directory)
        shutil.rmtree(self.home / "disk")
        return self.files()

    def test_synced_writes_stay_and_later_ones_vanish(self):
        self.run_and_kill("""
fd = create("old")
os.write(fd, b"a"); os.fsync(fd)
os.writev(fd, [b"b", b"c"]); os.fdatasync(fd)
os.pwrite(fd, b"de", 9); os.fdatasync(fd)
os.pwrite(fd, b"lost", 3)
""")
        self.assertEqual(self.files(), {"old": b"abclost78de"})
        self.assertEqual(self.cut(), {"old": b"abc345678de"})

    def test_a_kill_keeps_writes_for_the_sync_of_the_next_process(self):
        self.run_and_kill('os.write(create("old"), b"a")')
        self.run_and_kill('os.fsync(create("old"))')
        self.assertEqual(self.cut(), {"old": b"a123456789"})

    def test_a_new_process_alone_stores_nothing(self):
        self.run_and_kill('os.write(create("old"), b"a")')
        self.run_and_kill("")
        self.assertEqual(self.cut(), {"old": b"0123456789"})

    def test_sizes_need_a_sync_and_cut_bytes_do_not_return(self):
        self.run_and_kill('os.ftruncate(create("old"), 2)')
        self.assertEqual(self.cut(), {"old": b"0123456789"})
        self.run_and_kill('fd = create("old"); os.ftruncate(fd, 2); os.ftruncate(fd, 4); os.fsync(fd)')
        self.assertEqual(self.cut(), {"old": b"01\0\0"})
        self.run_and_kill('fd = create("old", os.O_TRUNC); os.posix_fallocate(fd, 0, 3); os.fsync(fd)')
        self.assertEqual(self.cut(), {"old": b"\0\0\0"})

    def test_writes_between_holes_stay(self):
        self.run_and_kill("""
fd = create("old"); os.posix_fallocate(fd, 0, 3 << 20); os.pwrite(fd, b"a", 1 << 20); os.fsync(fd)
""")
        cached = self.files()
        self.assertEqual(self.cut(), cached)

    def test_names_need_a_sync_of_the_directory(self):
        replace = 'fd = create("new"); os.write(fd, b"a"); os.fsync(fd); os.rename("new", "old"); create("empty")'
        self.run_and_kill(replace)
        self.assertEqual(self.cut(), {"old": b"0123456789"})
        self.run_and_kill(f'{replace}; os.write(create("empty"), b"lost"); sync_names(); os.unlink("old")')
        self.assertEqual(self.cut(), {"old": b"a", "empty": b""})
        self.run_and_kill('os.unlink("old"); sync_names()')
        self.assertEqual(self.cut(), {"empty": b""})

    def test_a_full_disk_fails_the_sync_and_a_second_one_does_not_help(self):
        self.run_and_kill("""
fd = create("old"); os.write(fd, b"a"); fault("full")
os.fsync(create("../state-of-another"))
try: os.fsync(fd); raise AssertionError("the sync works")
except OSError as error: assert error.errno == errno.ENOSPC
fault(""); os.fsync(fd)
""")
        self.assertEqual(self.cut(), {"old": b"0123456789"})

    def test_an_unwritten_file_stores_nothing_until_its_cache_is_dropped(self):
        drop = "os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)"
        for remedy, stored in [("pass", b"0123456789"), (drop, b"a123456789")]:
            self.run_and_kill('fault("unwritten fatal"); os.fsync(create("old"))')
            self.run_and_kill(f'fault(""); fd = create("old"); {remedy}; os.write(fd, b"a"); os.fsync(fd)')
            self.assertEqual(self.cut(), {"old": stored})

    def test_the_process_is_killed_after_any_step(self):
        steps = """
os.write(create("../state-of-another"), b"no step")
fd = create("new"); os.write(fd, b"a"); os.fsync(fd); os.rename("new", "old"); sync_names(); os.unlink("old")
raise AssertionError("it lives")
"""
        old = {"old": b"0123456789"}
        cached_and_stored = [
            (old | {"new": b""}, old),
            (old | {"new": b"a"}, old),
            (old | {"new": b"a"}, old),
            ({"old": b"a"}, old),
            ({"old": b"a"}, {"old": b"a"}),
            ({}, {"old": b"a"}),
        ]
        for count, expected in enumerate(cached_and_stored, 1):
            self.setUp()
            self.run_and_kill(f'fault("kill {count}"){steps}')
            self.assertEqual((self.files(), self.cut()), expected, count)

    def test_syncs_are_slow_or_hang_until_the_fault_ends(self):
        self.run_and_kill("""
fd = create("old"); fault("slow 50"); start = time.monotonic(); os.fsync(fd)
assert time.monotonic() - start >= 0.05
def hanging_sync(text):
    os.write(fd, text); fault("hang")
    thread = threading.Thread(target=os.fsync, args=[fd], daemon=True); thread.start(); thread.join(0.1)
    assert thread.is_alive()
    return thread
thread = hanging_sync(b"a"); fault(""); thread.join()
hanging_sync(b"lost")
""")
        self.assertEqual(self.cut(), {"old": b"a123456789"})


if __name__ == "__main__":
    unittest.main()
