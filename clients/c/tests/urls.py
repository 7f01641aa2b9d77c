#!/usr/bin/env python3
"""Tests URLs, variables, client names and token files: urls.py TABLE CHECKER."""

import json
import random
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any
from urllib.parse import quote

SEED = 28_052_025
RANDOM_CASE_COUNT = 2000
SECRET = "s3cr3t"
TOKEN = f"{SECRET}-0123456789-ä€😀"
TOKEN_FILE_SIZE_BYTES_MAX = 256 * 1024

Settings = dict[str, Any]


def outcomes(cases: list[dict[str, str]], *more: str) -> list[Settings]:
    """Return for each case its settings, or its `problem`. With "hex", the token stays in hex."""
    words = [[f"{name}={text.encode().hex()}" for name, text in case.items()] for case in cases]
    lines = "".join(" ".join([*line, *more]) + "\n" for line in words)
    results = []
    for line in subprocess.check_output(sys.argv[2], input=lines, text=True).splitlines():
        status, *fields = line.split()
        result: Settings = {}
        for name, digits in (field.split("=") for field in fields):
            text = bytes.fromhex(digits).decode(errors="replace")
            if name == "addresses":
                result.setdefault(name, []).append(text)
            else:
                is_hex = name == "fingerprint" or (name == "token" and "hex" in more)
                result[name] = digits if is_hex else text
        assert status == ("InvalidInput" if "problem" in result else "Ok"), line
        assert SECRET not in result.get("problem", ""), (SEED, result)
        results.append(result)
    assert len(results) == len(cases)
    return results


def check_table() -> None:
    """Every case of the table that all clients share holds."""
    table = json.loads(Path(sys.argv[1]).read_text(encoding="utf-8"))
    cases = table["cases"]
    assert (len(cases), SECRET) == (table["case_count"], table["secret"])
    inputs = [{"url": case["url"]} if "url" in case else case["environment"] for case in cases]
    for case, result in zip(cases, outcomes(inputs), strict=True):
        if case["expect"] == "ok":
            assert result == case["settings"], (case, result)
        else:
            assert all(text in result.get("problem", "") for text in case["says"]), (case, result)


def check_client_names() -> None:
    """The shared cases hold for the option and for the variable, and the option wins."""
    table = json.loads(Path(sys.argv[1]).with_name("client-names.json").read_bytes())
    cases = table["cases"]
    assert len(cases) == table["case_count"]
    variable = "TICKETING_CLIENT_NAME"
    url = {"url": "ticketing://127.0.0.1"}
    ways: list[tuple[str, dict[str, str]]] = [(variable, {}), (variable, url)]
    ways += [("name", url), ("name", {variable: "other"}), ("name", {variable: ""})]
    for setting, beside in ways:
        results = outcomes([beside | {setting: case["value"]} for case in cases], "named")
        for case, result in zip(cases, results, strict=True):
            assert result.get("client_name") == case.get("name"), (case, result)
            assert ("problem" in result) == (case["expect"] == "invalid"), (case, result)
            if problem := result.get("problem"):
                assert problem.startswith("client name" if setting == "name" else variable), problem
                assert "off to send no name" in problem, problem
                assert not case["value"] or case["value"] not in problem, problem


def check_length() -> None:
    """A huge URL or variable is refused by its length."""
    for result in outcomes([{name: "a" * 65_537} for name in ("url", "TICKETING_ADDRESSES")]):
        assert "longer than 65536 bytes" in result["problem"], result


def random_url(chance: random.Random) -> tuple[str, Settings]:
    """Return a URL and its settings."""

    def text() -> str:
        return "".join(chance.choices("az09 %#/?&=@:+,'\"\tä€😀", k=chance.randint(10, 20)))

    hosts = chance.choices(
        ["a", "b-1.example", "10.0.0.1", "[fe80::1]"], k=chance.choice([1, 3, 5])
    )
    addresses = [f"{host}:{chance.randint(1, 65535)}" for host in hosts]
    mode = chance.choice(["off", "system", "ca"])
    token = {"token": SECRET + text()} if chance.random() < 0.7 else {}
    query = {} if token else {"token_file": text()}
    query |= {"fingerprint": chance.randbytes(32).hex()} if len(hosts) > 1 else {}
    query |= {"ca": text(), "server_name": "locks"} if mode == "ca" else {}
    url = "ticketing://" if mode == "off" else "ticketings://"
    url += "".join(quote(value, safe="@:+,&=ä") + "@" for value in token.values())
    url += ",".join(addresses) + "?"
    url += "&".join(f"{name}={quote(value, safe='@:+/?=')}" for name, value in query.items())
    return url, {"addresses": addresses, "tls": mode} | token | query


def check_properties() -> None:
    """A URL gives back its settings. A damaged one causes no crash and shows no token."""
    chance = random.Random(SEED)
    cases = [random_url(chance) for _ in range(RANDOM_CASE_COUNT)]
    results = outcomes([{"url": url} for url, _ in cases])
    for (url, settings), result in zip(cases, results, strict=True):
        assert result == settings, (SEED, url, result)
    damaged = []
    for url, _ in cases:
        for _ in range(chance.randint(1, 3)):
            start = chance.randrange(len(url))
            url = (
                url[:start]
                + chance.choice([*"[]@:/?&=%,# ä", ""])
                + url[start + chance.randrange(4) :]
            )
        damaged.append({"url": url})
    assert sum("problem" in result for result in outcomes(damaged)) > RANDOM_CASE_COUNT / 2
    assert "without a token" in outcomes([{"url": f"ticketing://{SECRET}"}])[0]["problem"]


def check_token_files(folder: Path) -> None:
    """A token file is read as people save it. A fault names the file."""
    saved = f"\ufeff# old\r\n\r\n \t'{TOKEN}' \r\nanother-0123456789\r\n"
    good = [saved.encode()]
    good += [TOKEN.encode(), f'  # old\r"{TOKEN}"\r'.encode()]
    good += [f"{TOKEN}\n".encode().ljust(TOKEN_FILE_SIZE_BYTES_MAX)]
    bad = {
        b"": "blank lines",
        b"\n# only a comment\n": "comments",
        SECRET.encode(): "16 to 4096",
        TOKEN.encode("utf-16-le"): "UTF-16",
        f"\ufeff{TOKEN}".encode("utf-16-le")[:-2]: "UTF-16",
        good[-1] + b" ": "256 KiB",
    }
    paths = [folder / str(number) for number in range(len(good) + len(bad))]
    for path, content in zip(paths, [*good, *bad], strict=True):
        path.write_bytes(content)
    paths += [folder, Path("/dev/zero")]
    expected = [None] * len(good) + [*bad.values(), "directory", "256 KiB"]
    results = outcomes([{"TICKETING_TOKEN_FILE": str(path)} for path in paths], "load")
    for path, problem, result in zip(paths, expected, results, strict=True):
        if problem is None:
            assert result.get("token") == TOKEN, (path, result)
        else:
            assert problem in result["problem"] and str(path) in result["problem"], result


def check_missing_token_files() -> None:
    """A token file that doesn't exist is named by its setting."""
    paths = [TOKEN, f"k8Qz/{TOKEN}", f"/dev/null/{TOKEN}", TOKEN * 200]
    for result in outcomes([{"TICKETING_TOKEN_FILE": path} for path in paths], "load"):
        assert "TICKETING_TOKEN_FILE" in result["problem"], result
        assert SECRET not in result["problem"], result


def check_shared_token_files(folder: Path) -> None:
    """A token file gives a token that the server accepts for the same file."""
    table = json.loads((Path(sys.argv[1]).parents[1] / "auth/token-files.json").read_bytes())
    cases = [case for case in table["cases"] if "client_outcomes" in case]
    assert cases

    for case in cases:
        (folder / case["id"]).write_bytes(bytes.fromhex(case["hex"]))
    variables = [{"TICKETING_TOKEN_FILE": str(folder / case["id"])} for case in cases]

    for case, result in zip(cases, outcomes(variables, "load", "hex"), strict=True):
        assert result.get("token", "reject") in case["client_outcomes"], (case, result)


check_table()
check_client_names()
check_length()
check_properties()
check_missing_token_files()
with tempfile.TemporaryDirectory() as temporary:
    check_token_files(Path(temporary))
    check_shared_token_files(Path(temporary))
