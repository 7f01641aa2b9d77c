"""The I/O that an engine asks of its backend."""

from enum import Enum


class Action(Enum):
    """An action that the backend performs for a connection."""

    CONNECT = 0
    DISCONNECT = 1
    LOOK_UP = 2


class Outbox[C]:
    """Queued actions and writes for connections of type C. Actions come before writes."""

    __slots__ = ("_actions", "_writable")

    def __init__(self) -> None:
        self._actions: list[tuple[Action, C]] = []
        self._writable: dict[C, None] = {}

    def add_action(self, action: Action, connection: C) -> None:
        """Queue an action for the backend."""
        self._actions.append((action, connection))

    def add_writable(self, connection: C) -> None:
        """Ask the backend to write the output of a connection."""
        self._writable[connection] = None

    def take_actions(self) -> list[tuple[Action, C]]:
        """Remove all actions, and return them in their order."""
        actions, self._actions = self._actions, []
        return actions

    def take_writable(self) -> C | None:
        """Pop the next connection with output. Return None while any action is still queued."""
        if self._actions or not self._writable:
            return None
        connection = next(iter(self._writable))
        del self._writable[connection]
        return connection

    def clear(self) -> None:
        """Forget all actions and output."""
        self._actions = []
        self._writable.clear()
