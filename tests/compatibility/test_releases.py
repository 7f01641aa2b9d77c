"""Tests that releases.py notices what is forgotten, in a small repository of its own."""

import os
import shutil
import tarfile
import tempfile
import unittest
from pathlib import Path
from unittest.mock import patch

import releases
from released_examples import git
from releases import HOME, SERIALISED


def write(path: str | Path, text: str = "") -> None:
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(text)


def write_state(commit: str, cases: list[str]) -> None:
    (HOME / "state").mkdir(parents=True, exist_ok=True)
    with tarfile.open(HOME / "state" / f"{commit}.tar.gz", "w:gz") as archive:
        for case in cases:
            archive.addfile(tarfile.TarInfo(f"{case}/fixture.json"))


def release(version: str) -> str:
    """Makes a release with all its stored data. A tree serves as its commit."""
    write("version", version)
    git("add", ".")
    commit = git("write-tree")[:7]
    for pattern in SERIALISED:
        write(pattern.format(commit), commit)
    write_state(commit, ["single-stopped", "cluster-killed"])
    return commit


class ReleasesTest(unittest.TestCase):
    def setUp(self) -> None:
        work = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, work)
        self.addCleanup(os.chdir, Path.cwd())
        os.chdir(work)
        git("init", "--quiet")
        self.old = release("1.0.0")
        self.new = release("1.0.1")
        self.table = {self.old: "1.0.0", self.new: "1.0.1"}
        self.errors = dict.fromkeys(SERIALISED, b"errors")
        self.enterContext(patch.object(releases, "serialise", return_value=self.errors))

    def check(self) -> None:
        releases.check(self.table)

    def expect(self, error: str) -> None:
        self.assertRaisesRegex(SystemExit, error, self.check)

    def test_missing_serialised_errors(self) -> None:
        for pattern in SERIALISED:
            Path(pattern.format(self.new)).unlink()
            self.expect(f"{pattern.format(self.new)} is missing")

    def test_changed_or_missing_errors_of_an_older_release(self) -> None:
        for pattern in SERIALISED:
            file = Path(pattern.format(self.old))
            write(file, "other errors")
            self.expect(f"{file} is missing or changed")
            file.unlink()
            self.expect(f"{file} is missing or changed")

    def test_unchanged_errors_are_stored_once(self) -> None:
        unchanged, changed = SERIALISED
        self.errors[unchanged] = self.old.encode()
        for pattern in SERIALISED:
            Path(pattern.format(self.new)).unlink()

        releases.add(self.table)
        self.assertFalse(Path(unchanged.format(self.new)).exists())
        self.assertEqual(Path(changed.format(self.new)).read_text(), "errors")
        self.check()

    def test_a_missing_state_directory(self) -> None:
        write_state(self.new, ["single-stopped"])
        self.expect(f"{self.new}.tar.gz lacks cluster-killed")

    def test_a_missing_row(self) -> None:
        del self.table[self.new]
        self.expect(f"lacks {self.new}, which has state directories")


if __name__ == "__main__":
    unittest.main(buffer=True)
