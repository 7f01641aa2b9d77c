"""URLs, the environment and token files."""

import asyncio
import json
import os
import random
import ssl
import string
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import quote

import pytest

from lock_server import serve_locks
from ticketing import AsyncBroker, Broker, InvalidInputError, Listener
from ticketing._config.environment import read_environment
from ticketing._config.settings import Settings
from ticketing._config.target import Target
from ticketing._config.url import parse_url
from ticketing._limits import TOKEN_FILE_SIZE_BYTES_MAX

TABLE = json.loads((Path(__file__).parents[3] / "vectors/inputs/urls.json").read_text("utf-8"))
TOKEN_FILES = json.loads((Path(__file__).parents[3] / "vectors/auth/token-files.json").read_bytes())
SECRET: str = TABLE["secret"]
TOKEN = f"{SECRET}-0123456789-abcdef"
SEED = 20_261_226


class Idle(Broker):
    """Checks its settings, and connects to nothing."""

    def _start(self) -> None:
        pass


def settings_of(target: Target) -> dict[str, Any]:
    """Return a target as the table writes it."""
    target.check()
    values = vars(target) | {
        "addresses": [str(address) for address in target.addresses],
        "token": target.token and target.token.decode(),
        "is_default": None,
    }
    return {name: value for name, value in values.items() if value is not None}


def hidden(error: BaseException) -> str:
    """Return the message of an error. Neither it nor any cause shows the token."""
    cause: BaseException | None = error
    while cause is not None:
        assert SECRET not in f"{cause} {cause!r}"
        cause = cause.__cause__ or cause.__context__
    return str(error)


def refusal(work: Callable[[], object]) -> str:
    with pytest.raises(InvalidInputError) as caught:
        work()
    return hidden(caught.value)


def test_a_huge_url_or_variable_is_refused_by_its_length() -> None:
    huge = "a" * 65_537
    assert "longer than 65536 bytes" in refusal(lambda: parse_url(huge))
    message = refusal(lambda: read_environment({"TICKETING_ADDRESSES": huge}))
    assert "TICKETING_ADDRESSES: it is longer than 65536 bytes" in message


def test_the_table_is_complete() -> None:
    assert len(TABLE["cases"]) == TABLE["case_count"] > 100


@pytest.mark.parametrize("case", TABLE["cases"], ids=lambda case: case["id"])
def test_a_case_of_the_table(case: dict[str, Any]) -> None:
    is_url = "url" in case
    given = case["url" if is_url else "environment"]
    if case["expect"] == "ok":
        target = parse_url(given) if is_url else read_environment(given)
        assert settings_of(target) == case["settings"]
        assert SECRET not in repr(target)
    else:
        message = refusal(lambda: Idle.from_url(given) if is_url else Idle.from_env(given))
        assert [text for text in case["says"] if text not in message] == [], message


def random_url(dice: random.Random) -> tuple[str, dict[str, Any]]:
    """Return a URL and its settings."""

    def text() -> str:
        return "".join(dice.choices(string.printable[:95] + "äß€🎫", k=dice.randint(10, 30)))

    hosts, addresses = [], []
    for _ in range(dice.choice((1, 3, 5))):
        number = dice.randrange(256)
        host = dice.choice((f"n_{number}.a-b.example", f"192.0.2.{number}", f"[fd00::{number:x}]"))
        port = dice.choice((None, dice.randint(1, 65_535)))
        hosts.append(f"{host}:{port}" if port else host)
        addresses.append(f"{host}:{port or 5225}")
    tls = dice.choice(("off", "system", "ca"))
    token = dice.choice((None, SECRET + text()))
    wanted = {
        "fingerprint": len(hosts) > 1 and dice.randbytes(32).hex(),
        "token_file": not token and text(),
        "ca": tls == "ca" and text(),
        "server_name": tls != "off" and dice.random() < 0.5 and f"ä{dice.random()}%&",
    }
    values = {name: value for name, value in wanted.items() if value}
    pairs = [f"{name}={quote(value, safe='/+=@?:')}" for name, value in values.items()]
    dice.shuffle(pairs)
    url = "ticketing://" if tls == "off" else "ticketings://"
    url += f"{quote(token, safe='+=@:,&')}@" if token else ""
    url += ",".join(hosts) + dice.choice(("", "/")) + ("?" if pairs else "") + "&".join(pairs)
    return url, {"addresses": addresses, "tls": tls, **values} | ({"token": token} if token else {})


def test_settings_come_back_from_their_url() -> None:
    dice = random.Random(SEED)
    for _ in range(1000):
        url, settings = random_url(dice)
        assert settings_of(parse_url(url)) == settings, f"seed {SEED}"


def test_a_damaged_url_is_accepted_or_refused_without_its_token() -> None:
    print(f"seed {SEED}")
    dice = random.Random(SEED)
    pieces = [*"@/?#%&=:,[]'\" \n\0ä²\udc80\ud800", "", "%ff", "%00", "://", "9" * 5000, TOKEN]
    refused = 0
    for _ in range(3000):
        url = random_url(dice)[0]
        for _ in range(dice.randint(1, 3)):
            at = dice.randrange(len(url) + 1)
            url = url[:at] + dice.choice(pieces) + url[at + dice.choice((0, 1, 9)) :]
        try:
            parse_url(url).check()
        except InvalidInputError as error:
            hidden(error)
            refused += 1
    assert 1000 < refused < 3000


@pytest.mark.parametrize(
    "addresses",
    [
        f"ticketing://{TOKEN}@127.0.0.1",
        f"{TOKEN}@127.0.0.1:5225",
        ["127.0.0.1", f"ticketing://{TOKEN}@127.0.0.1"],
    ],
)
def test_a_url_in_the_place_of_an_address_names_the_constructor(addresses: Any) -> None:
    assert "from_url" in refusal(lambda: Idle(addresses))


def test_a_token_in_the_wrong_place_is_not_shown() -> None:
    data: Any = f"ticketing://{TOKEN}@127.0.0.1".encode()
    assert "bytes" in refusal(lambda: Idle(data))
    assert "bytes" in refusal(lambda: Idle.from_url(data))
    assert "client token" in refusal(lambda: Idle.from_url(f"ticketing://{TOKEN}"))
    assert "TICKETING_URL" in refusal(lambda: Idle.from_env({"TICKETING_ADDRESSES": data.decode()}))
    for name in ("TICKETING_FINGERPRINT", "TICKETING_TLS"):
        assert name in refusal(partial(Idle.from_env, {name: TOKEN}))


def with_token_file(path: Path) -> Settings:
    return Idle.from_url(f"ticketing://127.0.0.1?token_file={quote(str(path))}")._settings


@pytest.mark.parametrize(
    "data",
    [
        TOKEN.encode(),
        f"{TOKEN}\r\n".encode("utf-8-sig"),
        f"# new\r\r \t{TOKEN}\t \rthe-token-before-this-one\r".encode(),
        f'\n  # new\n"{TOKEN}"\n'.encode(),
        f"# joined files\n\ufeff'{TOKEN}'".encode(),
        pytest.param(TOKEN.encode().ljust(TOKEN_FILE_SIZE_BYTES_MAX, b"\n"), id="largest"),
    ],
)
def test_a_token_file_as_people_save_it(data: bytes, tmp_path: Path) -> None:
    (path := tmp_path / "my token").write_bytes(data)
    assert with_token_file(path).token.value == TOKEN.encode()


@pytest.mark.parametrize(
    ("data", "cause"),
    [
        (b"", "no token"),
        (f"# {TOKEN}\n\n".encode(), "no token"),
        (SECRET.encode(), "6 bytes"),
        (TOKEN.encode() + b"\xe4", "UTF-8"),
        (TOKEN.encode("utf-16"), "UTF-16"),
        pytest.param(TOKEN.encode().ljust(TOKEN_FILE_SIZE_BYTES_MAX + 1), "256 KiB", id="large"),
    ],
)
def test_a_bad_token_file_is_named(data: bytes, cause: str, tmp_path: Path) -> None:
    path = tmp_path / "token"
    path.write_bytes(data)
    message = refusal(lambda: with_token_file(path))
    assert str(path) in message
    assert cause in message


def test_a_missing_token_file_is_named_by_its_setting() -> None:
    for path in (TOKEN, f"k8Qz/{TOKEN}", f"/dev/null/{TOKEN}", TOKEN * 200):
        assert "TICKETING_TOKEN_FILE" in refusal(partial(with_token_file, Path(path)))


@pytest.mark.parametrize(
    "case",
    [case for case in TOKEN_FILES["cases"] if "client_outcomes" in case],
    ids=lambda case: case["note"],
)
def test_a_token_file_gives_a_token_of_the_server(case: dict[str, Any], tmp_path: Path) -> None:
    (path := tmp_path / "token").write_bytes(bytes.fromhex(case["hex"]))
    try:
        outcome = with_token_file(path).token.value.hex()
    except InvalidInputError:
        outcome = "reject"
    assert outcome in case["client_outcomes"]


def test_a_token_file_is_read_again_through_its_link_after_chdir(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("old").write_text(TOKEN)
    Path("new").write_text(f"{TOKEN}-new")
    (link := tmp_path / "token").symlink_to("old")
    token = Idle.from_env({"TICKETING_TOKEN_FILE": "token"})._settings.token

    monkeypatch.chdir(tmp_path.parent)
    link.unlink()
    link.symlink_to("new")
    assert token.replace(TOKEN.encode())
    assert token.value == f"{TOKEN}-new".encode()


def test_a_pipe_that_appears_after_the_check_for_a_regular_file_does_not_block(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (path := tmp_path / "token").write_text(TOKEN)
    token = with_token_file(path).token

    path.unlink()
    os.mkfifo(path)
    monkeypatch.setattr(os.path, "isfile", lambda _: True)
    assert not token.replace(TOKEN.encode())
    with open(path, "r+b", buffering=0):  # A writer that writes nothing.
        assert not token.replace(TOKEN.encode())


def test_a_token_loses_one_line_end_and_no_more() -> None:
    for end, rest in (("", ""), ("\r\n", ""), ("\n\n", "\n"), ("\r\r", "\r"), (" ", " ")):
        broker = Idle.from_env({"TICKETING_TOKEN": TOKEN + end})
        assert broker._settings.token.value == (TOKEN + rest).encode()


def test_only_insecure_turns_verification_off() -> None:
    assert Idle.from_env({})._settings.ssl is None
    for mode, verifies in (("system", True), ("insecure", False)):
        variables = {"TICKETING_TLS": mode, "TICKETING_TLS_SERVER_NAME": "locks"}
        settings = Idle.from_env(variables)._settings
        assert settings.ssl is not None
        assert settings.ssl.check_hostname is verifies
        assert (settings.ssl.verify_mode == ssl.CERT_REQUIRED) is verifies
        assert settings.server_hostname == "locks"


def test_arguments_complete_a_url_and_must_not_contradict_it() -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    broker = Idle.from_url("ticketings://a.example", token=TOKEN, ssl=context, pending_limit=7)
    settings = broker._settings
    assert settings.token.value == TOKEN.encode()
    assert (settings.ssl, settings.pending_limit) == (context, 7)
    same = Idle.from_url(f"ticketing://{TOKEN}@a", token=TOKEN)
    assert same._settings.token.value == TOKEN.encode()
    for url in (f"ticketing://{TOKEN}-other@a", "ticketing://a?token_file=t"):
        assert "token argument" in refusal(partial(Idle.from_url, url, token=TOKEN))
    for url in ("ticketing://localhost", "ticketings://localhost?ca=ca.pem"):
        assert "ssl argument" in refusal(partial(Idle.from_url, url, ssl=context))
    off: Any = False
    assert "SSLContext" in refusal(lambda: Idle.from_url("ticketings://localhost", ssl=off))


def test_both_brokers_take_locks_and_show_no_token(monkeypatch: pytest.MonkeyPatch) -> None:
    shown: list[object] = []

    class Addresses(Listener):
        def connected(self, address: str) -> None:
            shown.append(address)

    async def in_a_loop() -> None:
        async with AsyncBroker.from_env(listener=Addresses()) as broker:
            async with broker.acquire("a", wait=5, lease=30) as ticket:
                shown.extend((broker, vars(broker), ticket))

    with serve_locks() as server:
        url = f"ticketing://{TOKEN}@{server.address}"
        monkeypatch.setenv("TICKETING_URL", url)
        asyncio.run(in_a_loop())
        assert server.address in shown
        shown.remove(server.address)
        with Broker.from_url(url, listener=Addresses()) as broker:
            with broker.acquire("a", wait=5, lease=30) as ticket:
                shown.extend((broker, vars(broker), ticket))
    assert server.address in shown
    assert SECRET not in repr(shown)
