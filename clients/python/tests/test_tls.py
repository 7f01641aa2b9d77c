"""TLS 1.2 and 1.3: verification of the authority and the host name."""

import contextlib
import ssl
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import ticketing
from scripted import Authority, QuickBroker, Server, serve
from support import PATIENCE
from ticketing import Broker

TLS12, TLS13 = ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3
INTERMEDIATE = "also check that the server sends any intermediate certificate"


@pytest.fixture(scope="module")
def own(tmp_path_factory: pytest.TempPathFactory) -> Authority:
    return Authority(tmp_path_factory.mktemp("own") / "ca")


@pytest.fixture(scope="module")
def other(tmp_path_factory: pytest.TempPathFactory) -> Authority:
    return Authority(tmp_path_factory.mktemp("other") / "ca")


def accepts(
    authority: Authority, version: ssl.TLSVersion, trust: str | Path | ssl.SSLContext
) -> None:
    with serve(authority.server_context(version)) as server, ThreadPoolExecutor() as pool:
        peers = [pool.submit(server.accept) for _ in range(2)]
        with QuickBroker(server.address, ssl=trust) as broker:
            broker.ready(PATIENCE)
            peer = peers[0].result(PATIENCE)
            assert isinstance(peer.socket, ssl.SSLSocket)
            assert peer.socket.version() == {TLS12: "TLSv1.2", TLS13: "TLSv1.3"}[version]
            peers[1].result(PATIENCE)


def test_own_ca_over_tls_1_2(own: Authority) -> None:
    accepts(own, TLS12, own.ca)


def test_own_ca_over_tls_1_3(own: Authority) -> None:
    accepts(own, TLS13, own.ca)


def test_own_context(own: Authority) -> None:
    accepts(own, TLS13, ssl.create_default_context(cafile=own.ca))


def refuses(authority: Authority, reason: str, **settings: object) -> None:
    def handshake(server: Server) -> None:
        context = authority.server_context(TLS13)
        with contextlib.suppress(OSError):
            while True:
                raw = server.accept_raw()
                with contextlib.suppress(OSError):
                    context.wrap_socket(raw, server_side=True).recv(1)

    with ThreadPoolExecutor() as pool, serve() as server:
        pool.submit(handshake, server)
        with QuickBroker(server.address, **settings) as broker:  # type: ignore[arg-type]
            with pytest.raises(ticketing.NotConnectedError, match=reason):
                broker.ready(1)


def test_a_wrong_ca_is_refused(own: Authority, other: Authority) -> None:
    remedy = "check the file that ca= names.*, and restart this program if that file has changed"
    refuses(own, f"doesn't trust; {remedy}; {INTERMEDIATE}.*verify failed", ssl=other.ca)


def test_the_system_does_not_trust_a_private_ca(own: Authority) -> None:
    remedy = "add the parameter ca=PATH to the URL"
    refuses(own, f"doesn't trust; {remedy}.*; {INTERMEDIATE}.*verify failed", ssl=True)


def test_an_expired_ca_asks_for_a_restart(own: Authority) -> None:
    advice = "clock; restart this program after changing its CA file"
    refuses(own, f"has expired.*{advice}", ssl=own.expired_ca())


def test_a_wrong_host_name_is_refused(own: Authority) -> None:
    refuses(
        own,
        "Hostname mismatch.*as server_hostname",
        ssl=own.ca,
        server_hostname="elsewhere.example",
    )


def test_a_ca_file_with_rules_of_trust(own: Authority, tmp_path: Path) -> None:
    (tmp_path / "ca").write_text(own.ca.read_text().replace(" CERT", " TRUSTED CERT"))
    accepts(own, TLS13, tmp_path / "ca")


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("-----BEGIN CERTIFICATE-----\n!!!!\n-----END CERTIFICATE-----\n", "damaged"),
        ("-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n", "damaged"),
        (" " * ((4 << 20) + 1), "larger than 4 MiB"),
    ],
    ids=["empty", "short", "large"],
)
def test_a_refused_ca_file_names_the_cause(tmp_path: Path, text: str, cause: str) -> None:
    (tmp_path / "ca").write_text(text)
    with pytest.raises(ticketing.InvalidInputError, match=f"/ca: .*{cause}"):
        Broker("127.0.0.1:5225", ssl=tmp_path / "ca")
