"""Removes a guard from a page's code, so that a test can show that the guard is needed."""

import contextlib
from collections.abc import Iterator
from typing import NamedTuple


class Control(NamedTuple):
    guard: str
    replacement: str
    # Part of the message of the assertion that has to fail without the guard.
    damage: str

    @contextlib.contextmanager
    def breaking(self, source: str) -> Iterator[str]:
        """Yield the source without the guard. The block has to report the expected damage."""
        assert source.count(self.guard) == 1, f"the page must contain {self.guard!r} once"
        try:
            yield source.replace(self.guard, self.replacement)
        except AssertionError as error:
            if self.damage not in str(error):
                raise
        else:
            raise AssertionError(f"nothing went wrong without {self.guard!r}")
