"""Tests `conformance client`, and what docs/src/write-a-client.md shows of it.

The argument is a folder with the page's client.py and driver.py.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import own_client_variants as variants
from own_client_variants import FULL, MINIMAL

ROOT = Path(__file__).resolve().parents[2]
PAGE = (ROOT / "docs/src/write-a-client.md").read_text()
COPIED = Path(sys.argv[1])
PROGRAM = Path(os.environ["PROGRAMS"]) / "ticketing-conformance"
TEST_COUNT_AT_ONCE = 8
# Includes the wait for another build.
RUN_SECONDS_MAX = 1200
ATTEMPT_COUNT_MAX = 3


def run(words, folder):
    ended = subprocess.run(
        words,
        cwd=folder,
        env={**os.environ, "CLONE": str(ROOT)},
        capture_output=True,
        text=True,
        timeout=RUN_SECONDS_MAX,
    )
    return ended.returncode, ended.stdout + ended.stderr


def check(client, changes, case=""):
    with tempfile.TemporaryDirectory(prefix="own client ") as name:
        folder = Path(shutil.copytree(COPIED, name, dirs_exist_ok=True))
        shutil.copy(Path(__file__).with_name("own_client_full.py"), folder / FULL)

        text = (folder / client).read_text()
        for old, new in changes.items():
            assert text.count(old) == 1, f"{client} must contain `{old}` once"
            text = text.replace(old, new)
        (folder / client).write_text(text)

        driver = "driver.py" if client == MINIMAL else FULL
        return run([PROGRAM, "client", f"python3 {driver}", "--scenario", case], folder)


def expect(status, pattern, attempt):
    """A busy machine may hide a bug or spoil a case, but a safe client must never fail."""
    for _ in range(ATTEMPT_COUNT_MAX):
        seen, output = attempt()
        assert seen in (0, status), output
        if seen == status and (found := re.search(pattern, output, re.MULTILINE)):
            return found
    raise AssertionError(f"expected status {status} and `{pattern}`:\n{output}")


def shown(beginning):
    """Returns the lines of the page's block that begins like this."""
    return PAGE[PAGE.index(f"\n{beginning}") + 1 :].split("```")[0].splitlines()


def as_pattern(lines):
    return "".join(r"(?:.*\n)*?" if line == "..." else re.escape(line) + "\n" for line in lines)


def the_pages_command_works_in_another_project():
    command, *lines = shown("$ cargo run")
    expect(0, as_pattern(lines), lambda: run(["sh", "-c", command[2:]], COPIED))


def xtask_keeps_the_working_directory():
    words = ["conformance", "client", "python3 own_client_full.py", "--scenario", "plain"]
    xtask = PROGRAM.with_name("xtask")
    expect(0, "^1 passed", lambda: run([xtask, *words], Path(__file__).parent))


def a_failure_looks_as_on_the_page():
    pattern = re.sub(r"(\\ )*\d+", r" *\\d+", as_pattern(shown("FAIL")))
    expect(1, pattern, lambda: check(MINIMAL, variants.COUNTS_FROM_REPLY, "late-grant"))


def a_safe_client_passes(client, changes, summary):
    expect(0, summary, lambda: check(client, changes))


def a_bug_fails_under_its_rule(rule, case, client, changes):
    found = expect(1, f"^FAIL  {case}: ({rule}.*)", lambda: check(client, changes, case))
    assert f"# {found[1]}\n" in PAGE, f"the page has no heading `{found[1]}`"


def a_failure_gives_the_remedy(remedy, case, changes):
    expect(1, remedy, lambda: check(FULL, changes, case))


def a_flaw_neither_passes_nor_fails(result, case, client, changes):
    expect(0, f"^{result}  {case}", lambda: check(client, changes, case))


def a_useless_command_stops_the_check(pattern, *words):
    status, output = run([PROGRAM, "client", *words], COPIED)
    assert status == 2 and re.search(pattern, output) and "pass " not in output, output


TESTS = [
    (a_flaw_neither_passes_nor_fails, "warn", "abandoned-call", MINIMAL, variants.NO_TIMEOUT),
    (the_pages_command_works_in_another_project,),
    (a_safe_client_passes, MINIMAL, variants.SLOW, " 0 failed"),
    (a_safe_client_passes, FULL, {}, " 0 failed, 0 warned, 0 skipped"),
    (a_safe_client_passes, FULL, variants.EARLY_AND_SERIAL, " 0 failed, 0 warned, 0 skipped"),
    (xtask_keeps_the_working_directory,),
    (a_failure_looks_as_on_the_page,),
    (a_failure_gives_the_remedy, "its own nonce", "old-nonce", variants.KEEPS_FIRST_NONCE),
    (a_failure_gives_the_remedy, "cancel its timer", "withdrawn-grant", variants.FORGETS_TIMEOUT),
    (a_failure_gives_the_remedy, "Never fall back", "tls-wrong-ca", variants.FALLS_BACK_TO_TCP),
    *((a_bug_fails_under_its_rule, *bug) for bug in variants.BUGS),
    *((a_flaw_neither_passes_nor_fails, *flaw) for flaw in variants.FLAWS),
    (a_useless_command_stops_the_check, "exited during `open`.*mistyped", "./mistyped"),
    (a_useless_command_stops_the_check, "`fine` is not an outcome", "read _ t _; echo $t fine"),
    (a_useless_command_stops_the_check, "`open` with an error", "read _ t _; echo $t error"),
    (a_useless_command_stops_the_check, "no case matches", "true", "--scenario", "mistyped"),
]

if __name__ == "__main__":
    with ThreadPoolExecutor(TEST_COUNT_AT_ONCE) as pool:
        errors = [future.exception() for future in [pool.submit(*test) for test in TESTS]]

    for (test, *arguments), error in zip(TESTS, errors, strict=True):
        if error:
            print(f"FAIL {test.__name__}{arguments}: {error}")
    print(f"{errors.count(None)} of {len(TESTS)} tests of `conformance client` passed")
    sys.exit(any(errors))
