"""Tests that releases.py notices what is forgotten, in a small repository of its own."""

import os
import shutil
import tarfile
import tempfile
import unittest
from pathlib import Path
from unittest.mock import patch

import releases
from released_examples import RUST, git, write_page
from releases import HOME, PROJECT, RUST_TESTS, SERIALISED


def write(path: str | Path, text: str = "") -> None:
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(text)


def write_state(commit: str, cases: list[str]) -> None:
    (HOME / "state").mkdir(exist_ok=True)
    with tarfile.open(HOME / "state" / f"{commit}.tar.gz", "w:gz") as archive:
        for case in cases:
            archive.addfile(tarfile.TarInfo(f"{case}/fixture.json"))


def release(readme: str) -> str:
    """Makes a release with all its guards. A tree serves as its commit."""
    write(f"{RUST.home}/README.md", readme)
    git("add", ".")
    commit = git("write-tree")[:7]
    write_page(RUST, commit)
    write(RUST_TESTS, " ".join(map(str, Path(RUST.pages).iterdir())))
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
        Path(RUST.pages).mkdir(parents=True)
        self.old = release("```rust\nold()\n```\n")
        self.new = release("```rust\nold()\n```\n<!-- run: a: b -->\n```sh\nnew()\n```\n")
        self.table = {self.old: "1.0.0", self.new: "1.0.1"}
        self.errors = dict.fromkeys(SERIALISED, b"errors")
        self.enterContext(patch.object(releases, "serialise", return_value=self.errors))
        write(PROJECT, 'version = "1.0.2"\n')
        write("CHANGELOG.md", f"## 1.0.2, 2027-01-01\n## 1.0.1 ({self.new})\n## 1.0.0\n")

    def check(self) -> None:
        releases.check(self.table)

    def expect(self, error: str) -> None:
        self.assertRaisesRegex(SystemExit, error, self.check)

    def test_an_example_is_stored_once(self) -> None:
        self.check()
        self.assertNotIn("old()", RUST.page(self.new).read_text())
        self.assertFalse(RUST.page(release("Other words.\n```rust\nold()\n```\n")).exists())

    def test_a_changed_or_missing_example(self) -> None:
        page = RUST.page(self.new)
        write(page, page.read_text().replace("new()", "newer()"))
        self.expect(f"{page} lacks 1 ")
        page.unlink()
        self.expect(f"{page} lacks 1 ")

    def test_a_page_that_is_not_compiled(self) -> None:
        write(RUST_TESTS, str(RUST.page(self.old)))
        self.expect(f"does not include {RUST.page(self.new)}")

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
        self.expect(f"lacks the release 1.0.1 of CHANGELOG.md\n.* lacks {self.new}")

    def test_a_section_with_another_commit(self) -> None:
        write("clients/c/CHANGELOG.md", f"## 1.0.1 ({self.old})\n")
        self.expect("lacks the release 1.0.1 of clients/c/CHANGELOG.md")

    def test_a_next_version_before_the_last_is_guarded(self) -> None:
        write(PROJECT, 'version = "1.0.3"\n')
        self.expect("lacks the release 1.0.2 ")


if __name__ == "__main__":
    unittest.main(buffer=True)
