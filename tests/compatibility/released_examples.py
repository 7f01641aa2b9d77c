#!/usr/bin/env python3
"""Runs the last release's examples with today's client: released_examples.py CLIENT README...

It takes each README from git, and passes the examples that today's README no longer has to
clients/scripts/run_examples.py. Other checks run those that haven't changed.
"""

import re
import subprocess
import sys
import tempfile
from pathlib import Path

RUNNER = Path(__file__).resolve().parents[2] / "clients/scripts/run_examples.py"
TABLE = "tests/compatibility/releases.txt"
PROJECT = "packaging/project.toml"

BLOCK = re.compile(
    r"^(?:(?P<mark><!-- run[^\n]*-->)\n+)?```(?P<language>[^\n]*)\n(?P<code>.*?)^```$", re.M | re.S
)
GO_MODULE = re.compile(r'^go_module = "(.*)"', re.M)
#: The READMEs' commands build the library in a folder that another check may be using.
COMMANDS = {
    r'"\$CLIENT/scripts/example\.sh" (\S+\.c) (?:-lsqlite3 )?': (
        r"cc -Wall -Wextra -Werror \1 $(pkg-config --cflags --libs ticketing) -lsqlite3 && ./a.out "
    ),
    r'"\$CLIENT/scripts/example\.sh" (\S+\.cpp) ': (
        r"c++ -std=c++23 -Wall -Wextra -Werror \1 $EXAMPLE_FLAGS -lsqlite3 && ./a.out "
    ),
    r'"\$CLIENT/scripts/example\.sh" (\S+\.cs) ': r'"$CLIENT/scripts/run-program.sh" \1 ',
}
RUST_MARK = '<!-- run: src/main.rs: "$CLIENT/conformance/rust-example.sh" -->'


def git(*arguments: str) -> str:
    return subprocess.check_output(["git", *arguments], encoding="utf-8")


def examples(readme: str) -> dict[str, str]:
    """Returns the marked blocks and the Rust doc tests by their code, in a form that can be run."""
    found = {}
    for block in BLOCK.finditer(readme):
        mark, language, code = block.groups()
        if mark:
            for pattern, command in COMMANDS.items():
                mark = re.sub(pattern, command, mark)
            found[code] = f"{mark}\n```{language}\n{code}```\n"
        elif language in ("rust", "rust,no_run"):
            main = "" if "fn main(" in code else "fn main() {}\n"
            found[code] = f"{RUST_MARK}\n```rust\n{code}{main}```\n"
    return found


def changed_examples(root: Path, release: str, readme: Path) -> list[str]:
    """Returns the examples that a README had in the release, and no longer has."""
    released = git("show", f"{release}:{readme.resolve().relative_to(root).as_posix()}")

    # Go's examples import the module's path, which is a placeholder until the first publication.
    [old_module] = GO_MODULE.findall(git("show", f"{release}:{PROJECT}"))
    [new_module] = GO_MODULE.findall((root / PROJECT).read_text("utf-8"))
    released = released.replace(old_module, new_module)

    current = examples(readme.read_text("utf-8"))
    return [block for code, block in examples(released).items() if code not in current]


def main() -> int:
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    client, *readmes = sys.argv[1:]
    root = Path(git("rev-parse", "--show-toplevel").rstrip("\n")).resolve()
    release = (root / TABLE).read_text().splitlines()[-1].split()[0]

    status = 0
    for readme in readmes:
        blocks = changed_examples(root, release, Path(readme))
        print(f"{readme}: examples of {release} that have changed: {len(blocks)}", flush=True)
        if blocks:
            with tempfile.TemporaryDirectory() as folder:
                page = Path(folder, f"{release}.md")
                page.write_text("\n".join(blocks), "utf-8")
                status |= subprocess.call([sys.executable, RUNNER, client, page]) != 0
    return status


if __name__ == "__main__":
    sys.exit(main())
