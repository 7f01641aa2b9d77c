"""Chooses the link for a request, and says why there is none. BEHAVIOUR.md, "Connections"."""

from __future__ import annotations

from collections.abc import Sequence

from . import _wire as wire
from ._errors import NoLeaderError, NotConnectedError, TicketingError, unauthorized
from ._link import Link, Phase
from ._requests import Request
from ._session import Session

_NO_ANSWER = "no answer yet; check the address, and that both sides use TLS or neither"


class Router:
    """Knows the leader, and which link has which slot.

    Requests stay on one link as long as it serves them, so that they keep their order.
    """

    __slots__ = ("_current", "_last_failure", "_leader", "_links", "_token", "_turn", "refused")

    def __init__(self, links: Sequence[Link], token: bytes) -> None:
        self._token = token
        self._links = links
        self._leader: int | None = None
        #: The position of the link that took the last request, or of the next one in turn.
        self._turn = 0
        #: The result of choose(), until something changes.
        self._current: Link | None = None
        self._last_failure = ""
        #: Whether the last completed handshake was refused.
        self.refused = False

    # Choices.

    def choose(self) -> Link | None:
        """Return the leader's link if it is usable, otherwise the one whose turn it is."""
        if self._current is None:
            self._current = self.choose_besides(())
        return self._current

    def choose_besides(self, silent: Sequence[Session[Request]]) -> Link | None:
        """Choose like choose(), but prefer links without an unanswered attempt.

        Otherwise it prefers the link whose attempt is the oldest. silent has the sessions in the
        order of the attempts.
        """
        in_turn = (*self._links[self._turn :], *self._links[: self._turn])
        chosen = min(
            (link for link in in_turn if link.phase is Phase.USABLE),
            key=lambda link: (
                silent.index(link.session) if link.session in silent else -1,
                link.slot != self._leader,
            ),
            default=None,
        )
        self._current = None
        if chosen is not None:
            self._turn = self._links.index(chosen)
        return chosen

    def any_usable(self) -> bool:
        """Whether a link is usable."""
        return any(link.phase is Phase.USABLE for link in self._links)

    # What the links learn.

    def claim(self, link: Link, slot: int) -> None:
        """Give a link the slot of its hello. Raises ProtocolError if a usable link has it."""
        link.slot = None
        if (other := self._with_slot(slot)) is not None:
            if other.phase is Phase.USABLE:
                raise wire.ProtocolError(
                    f"handshake: {link.address} and {other.address} both have slot {slot}; give "
                    "the address of each node once"
                )
            other.slot = None
        link.slot = slot

    def set_leader(self, slot: int, now: float) -> None:
        """Store the slot of the leader from a reply, and hurry the links that may lead to it."""
        self._leader = None if slot == wire.NO_SLOT else slot
        self._current = None
        if self._leader is not None and not self._reaches(slot):
            for link in self._links:
                if link.slot == slot or not link.had_hello:
                    link.wake(now)

    def pass_over(self, link: Link) -> None:
        """Send no more requests over a link that does not serve them."""
        if link.slot == self._leader:
            self._leader = None
        if link is self._links[self._turn]:
            self._turn = (self._turn + 1) % len(self._links)
        self._current = None

    def link_usable(self) -> None:
        """Record a completed handshake."""
        self.refused = False
        self._current = None  # It can be the leader's.

    def link_ended(self, link: Link) -> None:
        """Record a lost connection or a failed attempt to connect."""
        self._last_failure = f"{link.address}: {link.failure}"
        self.pass_over(link)

    # Errors.

    def unreachable(self) -> TicketingError:
        """Return the error of a call that found no usable link."""
        if self.refused:
            return unauthorized(self._token)
        delays = (f"{link.address}: {link.delay}" for link in self._links if link.delay)
        reasons = dict.fromkeys(filter(None, (self._last_failure, *delays)))
        return NotConnectedError(f"no server could be reached: {'; '.join(reasons) or _NO_ANSWER}")

    def leaderless(self, slot: int) -> TicketingError:
        """Return the error of a call whose last answer named this leader, or NO_SLOT."""
        if not self.any_usable():
            return self.unreachable()  # The last answer is out of date, and would hide the cause.
        missing = [link for link in self._links if link.phase is not Phase.USABLE]
        if slot == wire.NO_SLOT or self._reaches(slot) or not missing:
            return NoLeaderError()
        if (known := self._with_slot(slot)) is not None:
            missing = [known]
        addresses = " or ".join(str(link.address) for link in missing)
        reasons = dict.fromkeys(text for link in missing for text in (link.failure, link.delay))
        reason = "; ".join(filter(None, reasons)) or _NO_ANSWER
        return NotConnectedError(
            f"the leader (slot {slot}) at {addresses} cannot be reached: {reason}"
        )

    def _with_slot(self, slot: int) -> Link | None:
        return next((link for link in self._links if link.slot == slot), None)

    def _reaches(self, slot: int) -> bool:
        link = self._with_slot(slot)
        return link is not None and link.phase is Phase.USABLE
