"""Tests that released_examples.py runs what has changed, in a small repository of its own.

CONFORMANCE_SERVER names the server program.
"""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import released_examples
from released_examples import PROJECT, TABLE, git
from test_releases import write

SCRIPT = Path(released_examples.__file__).resolve()
#: Each example appends to this file in the client's folder.
RECORD = Path("record")


def example(code: str) -> str:
    return f'<!-- run: a.sh: sh a.sh >>"$CLIENT/{RECORD}" -->\n```sh\n{code}\n```\n'


def release(readme: str) -> None:
    """Appends a release to the table. A tree serves as its commit."""
    write("README.md", readme)
    git("add", ".")
    with open(TABLE, "a") as table:
        table.write(f"{git('write-tree')[:7]} 1.0.0\n")


def run(readme: str) -> tuple[int, str]:
    """Returns the guard's exit code with this README, and what the examples have printed."""
    write("README.md", readme)
    write(RECORD)
    done = subprocess.run([sys.executable, SCRIPT, ".", "README.md"], capture_output=True)
    print(done.stdout.decode(), done.stderr.decode())
    return done.returncode, RECORD.read_text()


class ReleasedExamplesTest(unittest.TestCase):
    def setUp(self) -> None:
        work = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, work)
        self.addCleanup(os.chdir, Path.cwd())
        os.chdir(work)

        git("init", "--quiet")
        write(TABLE)
        write(PROJECT, 'go_module = "old.example/locks"\n')

    def test_only_the_changed_example_of_the_last_release_runs(self) -> None:
        release(example("echo older"))
        released = example("echo same") + example('echo "old ${TICKETING_URL%%:*}"')
        release(released)

        self.assertEqual(run(f"Other words.\n\n{released}"), (0, ""))
        self.assertEqual(run(example("echo same") + example("echo new")), (0, "old ticketing\n"))

    def test_an_example_that_no_longer_works_fails(self) -> None:
        release(example("echo old; exit 3"))
        self.assertEqual(run(example("echo new")), (1, "old\n"))

    def test_an_example_that_has_lost_its_mark_runs(self) -> None:
        release(example("echo old"))
        self.assertEqual(run("```sh\necho old\n```\n"), (0, "old\n"))

    def test_an_example_gets_the_new_go_module(self) -> None:
        release(example("echo old.example/locks"))
        write(PROJECT, 'go_module = "new.example/locks"\n')
        self.assertEqual(run(""), (0, "new.example/locks\n"))

    def test_a_rust_doc_test_becomes_a_program(self) -> None:
        script = Path("conformance/rust-example.sh")
        write(script, f'#!/bin/sh\ncat src/main.rs >>"$CLIENT/{RECORD}"\n')
        script.chmod(0o755)

        release("```rust,no_run\nfn old() {}\n```\n```rust,ignore\nfragment\n```\n")
        self.assertEqual(run(""), (0, "fn old() {}\nfn main() {}\n"))


if __name__ == "__main__":
    unittest.main(buffer=True)
