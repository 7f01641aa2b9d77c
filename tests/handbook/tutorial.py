"""Does what docs/src/tutorial.md says: runs its commands in order, and compares what they print.

Numbers may differ.
"""

import contextlib
import pathlib
import re
import shlex
import signal
import subprocess
import sys

from databases import postgresql

REPOSITORY = pathlib.Path(__file__).resolve().parent.parent.parent
SHOP = REPOSITORY / "examples" / "ticket-shop"
sys.path.append(str(SHOP))
import run  # noqa: E402
import web  # noqa: E402

TUTORIAL = REPOSITORY / "docs" / "src" / "tutorial.md"
DATABASE = "postgresql://USER:PASSWORD@HOST/DATABASE"  # As the tutorial has it.
RUN_SECONDS_MAX = 120


def blocks(text):
    """The fenced blocks of a page: language and lines."""
    return re.findall(r"^```(\w+)\n(.*?)^```$", text, re.DOTALL | re.MULTILINE)


def check_quote(body):
    """Code in the tutorial is code of the example."""
    sources = [path.read_text() for path in SHOP.iterdir() if path.suffix in (".py", ".mjs")]
    if not any(body in source for source in sources):
        sys.exit(f"the tutorial quotes what is in no file of {SHOP.name}:\n{body}")


def shape(text):
    """A text without its numbers and the width of its gaps."""
    return re.sub(r"\s+", " ", re.sub(r"\d+(\.\d+)*", "0", text)).strip()


def compare(shown, printed):
    """Stop unless a command printed what the tutorial shows. There `...` stands for any lines."""
    parts = [re.escape(shape(part)) for part in re.split(r"^\.\.\.$", shown, flags=re.MULTILINE)]
    if not re.fullmatch(".*".join(parts), shape(printed)):
        sys.exit(f"the tutorial shows:\n{shown}\nbut this was printed:\n{printed}")


def count(printed, what):
    """The number before a text in a report."""
    return int(re.search(rf"(\d+) {what}", printed)[1])


def check_sale(command, shown):
    """Sell a hall to the crowd, and see that the accidents hit sales."""
    done = subprocess.run(
        command,
        shell=True,
        cwd=REPOSITORY,
        text=True,
        stdout=subprocess.PIPE,
        timeout=RUN_SECONDS_MAX,
    )
    compare(shown, done.stdout)
    if "--without-locks" in command:
        assert done.returncode == 1, "without locks the count has to fail"
        assert count(done.stdout, "payments did not buy a seat") > 0
        return
    assert done.returncode == 0, done.stdout
    assert count(done.stdout, "requests were cut off") > 0, done.stdout
    assert count(done.stdout, "late sales") > 0, done.stdout


def check_shop(command, shown):
    """Open the shop, buy a seat, be refused a sold one, and close it."""
    with (
        subprocess.Popen(
            shlex.split(command),
            cwd=REPOSITORY,
            text=True,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
        ) as shop,
        contextlib.ExitStack() as cleanup,
    ):
        # Without it, a failed check would wait for the shop for ever.
        cleanup.callback(shop.terminate)
        printed = "".join(shop.stdout.readline() for _ in shown.splitlines())
        compare(shown, printed)
        first, second, third = re.findall(r"http://\S+", printed)
        assert web.call(f"{first}/buy", {"seat": 17, "buyer": "a"})[0] == 200
        assert web.call(f"{second}/buy", {"seat": 17, "buyer": "a"})[0] == 200, "asked again"
        assert web.call(f"{third}/buy", {"seat": 17, "buyer": "b"})[0] == 410
        assert web.call(f"{third}/buy", {"seat": 101, "buyer": "b"})[0] == 404
        late = {"seat": 17, "token": "1"}
        assert web.call(f"{first}/verdict", late)[0] == 409, "an older holder has no say"
        shop.send_signal(signal.SIGINT)
        shop.wait(RUN_SECONDS_MAX)
    for url in first, second, third:
        with contextlib.suppress(ConnectionError, OSError):
            web.call(f"{url}/seats")
            sys.exit(f"{url} still runs after Ctrl-C")


def main():
    """Go through the page."""
    run.prepare_worker()  # What it prints at the first start is not part of the page.
    with postgresql() as url:
        for language, body in blocks(TUTORIAL.read_text()):
            if language != "console":
                check_quote(body)
                continue
            line, _, shown = body.partition("\n")
            command = line.removeprefix("$ ").replace(DATABASE, url)
            print(f"$ {command}", flush=True)
            if "--load" in command:
                check_sale(command, shown)
            elif "run.py" in command:
                check_shop(command, shown)
            else:
                subprocess.run(command, shell=True, cwd=REPOSITORY, check=True)
    print("the tutorial does what it says")


if __name__ == "__main__":
    main()
