"""Connection settings from a URL or the environment. BEHAVIOUR.md, "URL and environment"."""

import ssl
from dataclasses import dataclass, field, replace
from typing import Literal

from .._errors import InvalidInputError
from .settings import Address, DefaultAddress, check_token, is_loopback
from .token_file import read_token_file

type Tls = Literal["off", "system", "ca", "insecure"]


@dataclass(frozen=True, repr=False)  # No repr, because any field may hold a misplaced token.
class Target:
    """The servers' addresses, credentials and TLS settings. No file has been read yet."""

    addresses: tuple[Address, ...]
    tls: Tls = "off"
    #: The cluster's fingerprint, in lower-case hex digits.
    fingerprint: str | None = None
    token: bytes | None = None
    token_file: str | None = None
    ca: str | None = None
    server_name: str | None = None
    #: The TLS context passed to from_url(), which is used instead of the system's CAs.
    context: ssl.SSLContext | None = field(default=None, compare=False)
    #: Whether the address is the default, because the environment has none.
    is_default: bool = False

    def beside(self, token: bytes | str | None, context: ssl.SSLContext | None) -> Target:
        """Return a copy with from_url()'s token and ssl arguments, or raise if they conflict."""
        secret = self.token if token is None else check_token(token)
        if token is not None and (self.token_file or self.token not in (None, secret)):
            raise InvalidInputError(
                "the token argument contradicts the token or token_file in the URL; "
                "remove one of them"
            )

        if context is not None and not isinstance(context, ssl.SSLContext):
            raise InvalidInputError(
                f"with a URL, ssl must be an ssl.SSLContext, not {type(context).__name__}; "
                "ticketings:// turns TLS on, and its ca parameter sets the CA file"
            )
        if context is not None and self.tls != "system":
            raise InvalidInputError(
                "the ssl argument contradicts the URL; remove it, or use ticketings:// without ca"
            )

        return replace(self, token=secret, context=context)

    def check(self) -> None:
        """Check that the settings fit together.

        The broker's constructor checks this too, but its errors could quote a misplaced token.
        """
        if len(self.addresses) > 1 and self.fingerprint is None:
            raise InvalidInputError(
                "a cluster needs its fingerprint: add ?fingerprint=HEX to the URL, or set "
                "TICKETING_FINGERPRINT for from_env"
            )
        if len(self.addresses) == 1 and self.fingerprint is not None:
            raise InvalidInputError(
                "a single server has no fingerprint; remove it, or list all nodes of the cluster"
            )

        has_token = self.token is not None or self.token_file is not None
        if not has_token and not all(is_loopback(address.host) for address in self.addresses):
            raise InvalidInputError(
                "a remote host needs the server's client token; put TOKEN@ before "
                "the hosts in the URL, add token_file=PATH, or set TICKETING_TOKEN for from_env"
            )

    def listed(self) -> list[str]:
        """Return the broker's `addresses` argument."""
        kind = DefaultAddress if self.is_default else str
        return [kind(address) for address in self.addresses]

    def read_token(self) -> bytes | None:
        """Return the broker's `token` argument, reading the token file if there is one."""
        token = self.token if self.token_file is None else read_token_file(self.token_file)
        # The broker strips one trailing newline. Add one, so that the token isn't stripped twice.
        return None if token is None else token + b"\r\n"

    def trust(self) -> bool | str | ssl.SSLContext:
        """Return the broker's `ssl` argument."""
        if self.tls == "insecure":
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname = False
            context.verify_mode = ssl.CERT_NONE
            return context
        return self.context or self.ca or self.tls == "system"
