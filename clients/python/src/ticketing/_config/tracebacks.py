"""Keeps secrets away from error trackers, which upload the variables of a traceback's frames."""

import functools
import sys
import traceback
from collections.abc import Callable
from typing import Any, cast


def hides_variables[F: Callable[..., Any]](function: F) -> F:
    """When the function raises, clear its variables and those of everything that it has called."""

    @functools.wraps(function)
    def call(*arguments: object, **options: object) -> object:
        callers_error = sys.exc_info()[1]
        try:
            return function(*arguments, **options)
        except BaseException as error:
            del arguments, options  # A running frame cannot be cleared.
            _clear_frames(error, callers_error)
            raise

    return cast(F, call)


def _clear_frames(error: BaseException | None, callers_error: BaseException | None) -> None:
    """Clear the local variables in the tracebacks of `error` and the errors that led to it.

    Stop at `callers_error`, which the caller was already handling.
    """
    while error is not None and error is not callers_error:
        traceback.clear_frames(error.__traceback__)
        error = error.__context__
