"""Messages that explain why a connection failed or isn't ready yet.

They don't name the server's address, because the error or the event that carries them does.
"""

import ssl
from typing import Final

from .._config.settings import Settings
from .._limits import Timing

SENT_NOTHING: Final = (
    "the server accepted the connection but sent nothing; use ticketings:// if the server has TLS, "
    "or else check the port, and any proxy or service mesh that waits for the client's first byte; "
    "if this address is a proxy, the server behind it may be down"
)
#: For a connection's first attempt, where the network may just be slow.
SENT_NOTHING_YET: Final = (
    f"{SENT_NOTHING}; the wait ended while the connection was still being made, so wait longer if "
    "the server is far away"
)
STILL_CONNECTING: Final = (
    "the wait ended while the connection was still being made; wait longer, or check the network"
)
NO_VERDICT: Final = (
    "the server closed the connection without a result; it has reached its connection limit or is "
    "stopping: check its log"
)

# OpenSSL's codes X509_V_ERR_*, for which Python has no names.
_WRONG_DATES: Final = (9, 10)
_UNKNOWN_CA: Final = (2, 7, 18, 19, 20, 21)
_WRONG_NAME: Final = (62, 64)


def loss(error: Exception | None) -> str:
    """Describe why a connection ended. `error` is None if the server closed it."""
    reason = f"connection lost: {error}" if error else "the server closed the connection"
    return f"{reason}; check that the server is running and reachable"


def connect_failure(error: Exception, settings: Settings) -> str:
    """Describe a failed attempt to connect."""
    if isinstance(error, ssl.SSLCertVerificationError):
        return _refused_certificate(error, settings)
    if isinstance(error, ConnectionRefusedError) and settings.has_default_address:
        return (
            "nothing is listening on this address, which is the default because no URL was given; "
            "set TICKETING_URL to your server's URL"
        )

    remedy = "check the address, the server and the TLS settings"
    return f"{str(error) or type(error).__name__}; {remedy}"


def connect_timeout(timing: Timing) -> str:
    """Describe an address that does not answer."""
    remedy = "check the address and the firewalls in between"
    return f"no connection within {timing.connect:g} s; {remedy}"


def combined(failure: str, delay: str) -> str:
    """Describe an address by its last failure and by what the current attempt is waiting for."""
    if delay in (SENT_NOTHING, SENT_NOTHING_YET):  # Newer than the failure, with its own remedy.
        return delay
    return "; ".join(filter(None, (failure, delay)))


def _refused_certificate(error: ssl.SSLCertVerificationError, settings: Settings) -> str:
    code = getattr(error, "verify_code", None)  # Only the errors that OpenSSL reports have it.
    if code in _UNKNOWN_CA:
        remedy = (
            "check the file that ca= names, or the ssl argument, and restart this program if that "
            "file has changed"
            if settings.has_own_cas
            else "add the parameter ca=PATH to the URL, or pass ssl=PATH if you don't use a URL"
        )
        return (
            f"the server's certificate is from a CA that this client doesn't trust; {remedy}; "
            "also check that the server sends any intermediate certificate "
            f"(certificate verify failed: {error.verify_message})"
        )

    if code in _WRONG_DATES:
        return (
            f"{error}; the server's certificate or its CA has expired or is not valid yet, so "
            "renew it or correct this machine's clock; restart this program after changing its CA "
            "file"
        )
    if code in _WRONG_NAME:
        return (
            f"{error}; the server's certificate is for a different name, so pass that name as "
            "server_name in the URL or as server_hostname"
        )
    return (
        f"{error}; give the server a certificate for TLS servers, from a CA that is allowed to "
        "issue it"
    )
