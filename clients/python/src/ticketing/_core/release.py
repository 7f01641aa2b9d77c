"""A release, and the callers that wait for it. BEHAVIOUR.md, "Release"."""

from contextvars import Context
from typing import Protocol

from .._errors import ReleaseUnconfirmedError, TicketingError
from .request import Promise
from .retry import Answer, BackgroundRetries, RetryLoop


class ReleaseOwner(Protocol):
    """Keeps the pending releases."""

    def release_ended(self, call: ReleaseCall, outcome: bool | TicketingError, now: float) -> None:
        """Handle the end of a release."""


class ReleaseCall:
    """A release. After 5 s without a definite answer it fails, and continues in the background."""

    __slots__ = (
        "_background",
        "_loop",
        "_owner",
        "_waiters",
        "context",
        "follows_failure",
        "granted_at",
        "keys",
        "outcome",
    )

    def __init__(
        self,
        owner: ReleaseOwner,
        loop: RetryLoop,
        background: BackgroundRetries,
        keys: tuple[bytes, ...],
        granted_at: float,
        context: Context | None,
    ) -> None:
        """Create a release. `loop` is the RetryLoop that will send its requests."""
        self._owner = owner
        self._loop = loop
        self._background = background
        self.keys = keys
        self.granted_at = granted_at
        #: The first caller's context. It is dropped when the release ends, because its variables
        #: could keep tickets alive.
        self.context = context

        #: True if the lock was released, False if it was no longer held, and None while pending or
        #: after an error. Keeping the error would keep the ticket alive through its traceback.
        self.outcome: bool | None = None
        #: Whether an earlier release of the same ticket has ended with an error.
        self.follows_failure = False
        #: The promises that are waiting for the outcome, or None once the call has ended.
        self._waiters: list[Promise[bool | TicketingError]] | None = []

    def join(self, promise: Promise[bool | TicketingError] | None) -> None:
        """Pass the outcome to this promise too, if there is one. The call must not have failed."""
        if promise is None:
            return
        if self._waiters is not None:
            self._waiters.append(promise)
        else:
            assert self.outcome is not None
            promise.set_result(self.outcome)

    @property
    def failed(self) -> bool:
        """Whether the call has ended with an error."""
        return self._waiters is None and self.outcome is None

    @property
    def may_have_released(self) -> bool:
        """Whether an outcome of False may be due to an earlier attempt that freed the lock."""
        return self.follows_failure or self._loop.may_have_acted

    def begin(self, deadline: float, now: float) -> None:
        """Start the call."""
        self._loop.begin(self._answered, deadline, now)

    def supersede(self) -> None:
        """Stop retrying in the background, because another call releases the same lock."""
        self._background.drop(self._loop)

    def close(self, now: float) -> None:
        """End the call because the broker closes."""
        self._loop.stop()
        self.end(ReleaseUnconfirmedError(), now)

    def _answered(self, answer: Answer, now: float) -> None:
        if answer is None:
            self._background.adopt(self._loop, now)
        self.end(ReleaseUnconfirmedError() if answer is None else answer, now)

    def end(self, outcome: bool | TicketingError, now: float) -> None:
        """Pass the outcome to all callers."""
        if not isinstance(outcome, TicketingError):
            self.outcome = outcome

        waiters, self._waiters = self._waiters, None
        for promise in waiters or ():
            if not promise.done():
                promise.set_result(outcome)

        self._owner.release_ended(self, outcome, now)
        self.context = None
