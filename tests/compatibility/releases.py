"""Checks that each release in releases.txt has its stored data: releases.py [--add]

--add instead writes the serialised errors of the newest release. It replaces no file.
"""

import os
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Iterator
from pathlib import Path

from released_examples import git

REPOSITORY = Path(__file__).resolve().parents[2]
HOME = Path("tests/compatibility")
TABLE = HOME / "releases.txt"
#: The files with a release's serialised errors, and the commands that print them.
SERIALISED = {
    "clients/python/tests/released/{}-pickles.json": [sys.executable, f"{HOME}/write_pickles.py"],
    "clients/ruby/test/released/{}-marshalled.json": ["ruby", f"{HOME}/write_marshalled.rb"],
}

#: The version of each commit, the oldest first.
Releases = dict[str, str]


def read_table() -> Releases:
    return dict(row.split(" ") for row in TABLE.read_text().splitlines())


def serialise(commit: str) -> dict[str, bytes]:
    """Runs the commands of SERIALISED with the clients of a release."""
    with tempfile.TemporaryDirectory() as source:
        git("archive", "--output", f"{source}/clients.tar", f"{commit}:clients", "python", "ruby")
        subprocess.run(["tar", "-xf", "clients.tar"], cwd=source, check=True)
        libraries = {"PYTHONPATH": f"{source}/python/src", "RUBYLIB": f"{source}/ruby/lib"}
        return {
            pattern: subprocess.check_output(command, env=os.environ | libraries)
            for pattern, command in SERIALISED.items()
        }


def unstored_errors(releases: Releases) -> Iterator[tuple[Path, bytes]]:
    """The newest release needs a file only if its errors differ from the last ones stored."""
    for pattern, errors in serialise(list(releases)[-1]).items():
        *earlier, file = (Path(pattern.format(commit)) for commit in releases)
        stored = [each.read_bytes() for each in earlier if each.exists()]
        if not file.exists() and stored[-1:] != [errors]:
            yield file, errors


def check_serialised(releases: Releases) -> Iterator[str]:
    return (f"{file} is missing" for file, _ in unstored_errors(releases))


def check_older_serialised(releases: Releases) -> Iterator[str]:
    """SERIALISED's commands fail with older clients, so compare with the newest release's files."""
    newest = list(releases)[-1]
    for pattern in SERIALISED:
        files = [pattern.format(commit) for commit in releases]
        stored = {file.read_text() for file in map(Path, files) if file.exists()}
        released = git("ls-tree", "--name-only", newest, *files).splitlines()

        for file in sorted(released, key=files.index):
            errors = git("show", f"{newest}:{file}")
            if errors not in stored:
                yield f"{file} is missing or changed; restore it from {newest}"
            stored.add(errors)


def stored_cases(path: Path) -> set[str]:
    with tarfile.open(path) as archive:
        files = map(Path, archive.getnames())
    return {file.parent.name for file in files if file.name == "fixture.json"}


def check_state(releases: Releases) -> Iterator[str]:
    """A release has at least the cases of those before it."""
    cases = {"single-stopped"}
    for commit in releases:
        archive = HOME / "state" / f"{commit}.tar.gz"
        found = stored_cases(archive) if archive.exists() else set()
        if lacking := cases - found:
            yield f"{archive} lacks {', '.join(sorted(lacking))}"
        cases |= found
    written = {file.name.removesuffix(".tar.gz") for file in HOME.glob("state/*.tar.gz")}
    for commit in sorted(written - releases.keys()):
        yield f"{TABLE} lacks {commit}, which has state directories"


def add(releases: Releases) -> None:
    for file, errors in unstored_errors(releases):
        file.write_bytes(errors)


def check(releases: Releases) -> None:
    checks = [check_serialised, check_older_serialised, check_state]
    if errors := [f"error: {error}\n" for each in checks for error in each(releases)]:
        sys.exit(f'{"".join(errors)}See "Add a release" in {HOME}/README.md.')
    print(f"releases: all {len(releases)} have their stored data")


def main() -> None:
    if sys.argv[1:] not in ([], ["--add"]):
        sys.exit(__doc__)
    os.chdir(REPOSITORY)
    releases = read_table()
    for commit in releases:
        if not git("rev-parse", "--revs-only", commit):
            sys.exit(f"error: found no commit {commit}; use a clone with the whole history")
    if sys.argv[1:]:
        add(releases)
    else:
        check(releases)


if __name__ == "__main__":
    main()
