"""Finds the examples of a release's READMEs that no page has, and writes its page."""

import re
import subprocess
from pathlib import Path
from typing import NamedTuple

BLOCK = re.compile(
    r"^(?:(?P<mark><!-- run[^\n]*-->)\n+)?```(?P<language>[^\n]*)\n(?P<code>.*?)^```$", re.M | re.S
)
BUILDING_COMMAND = re.compile(r'"\$CLIENT/scripts/example\.sh" (\S+)')


class Client(NamedTuple):
    name: str
    #: The folder below which its READMEs are.
    home: str
    #: The folder that has a page for each release with new examples.
    pages: str
    #: Replaces the READMEs' command, which would build the library once more.
    command: str | None = None

    def page(self, commit: str) -> Path:
        return Path(self.pages, f"{commit}.md")


RUST = Client("Rust", "crates/client", "tests/compatibility/examples")
CLIENTS = [
    Client(
        "C",
        "clients/c",
        "clients/c/released",
        r"cc -Wall -Wextra -Werror \1 $(pkg-config --cflags --libs ticketing) && ./a.out",
    ),
    Client(
        "C++",
        "clients/cpp",
        "clients/cpp/released",
        r"c++ -std=c++17 -Wall -Wextra -Werror \1 $EXAMPLE_FLAGS && ./a.out",
    ),
    Client(
        "C#", "clients/csharp", "clients/csharp/released", r'"$CLIENT/scripts/run-program.sh" \1'
    ),
    Client("Go", "clients/go", "clients/go/testdata/released"),
    Client("Java and Kotlin", "clients/java", "clients/java/released"),
    Client("JavaScript", "clients/javascript", "clients/javascript/test/released"),
    Client("Python", "clients/python", "clients/python/tests/released"),
    Client("Ruby", "clients/ruby", "clients/ruby/test/released"),
    RUST,
]


def git(*arguments: str) -> str:
    return subprocess.check_output(["git", *arguments], encoding="utf-8")


def examples(text: str) -> dict[str, str]:
    """The blocks by their code. Marked ones are run, and Rust compiles its others too."""
    blocks = BLOCK.finditer(text)
    return {it["code"]: it[0] for it in blocks if it["mark"] or it["language"].startswith("rust")}


def missing(client: Client, commit: str) -> list[str]:
    """The blocks of the release whose code is on none of the client's pages."""
    files = git("ls-tree", "-r", "--name-only", commit, client.home).splitlines()
    readmes = (git("show", f"{commit}:{file}") for file in files if file.endswith("/README.md"))
    stored = examples("".join(page.read_text("utf-8") for page in Path(client.pages).glob("*.md")))
    return [block for code, block in examples("".join(readmes)).items() if code not in stored]


def write_page(client: Client, commit: str) -> None:
    """Does nothing if the release has a page, or needs none."""
    blocks = "\n\n".join(missing(client, commit))
    if not blocks or client.page(commit).exists():
        return
    if client.command:
        blocks = BUILDING_COMMAND.sub(client.command, blocks)
    client.page(commit).write_text(
        f"# The {client.name} examples of release {commit}\n\n"
        "The code is that of the release's READMEs, and never changes. "
        f"Examples that an earlier release has are left out.\n\n{blocks}\n",
        "utf-8",
    )
