"""Support in run_once for schedulers that store jobs by name or retry them."""

from __future__ import annotations

import functools
import inspect
import sys
from collections.abc import Callable
from types import FrameType
from typing import Any, Final, NamedTuple
from weakref import WeakKeyDictionary

#: The keys of the jobs that each Celery request has started. A request lives for one attempt.
_BEGUN_JOBS: Final[WeakKeyDictionary[object, set[str]]] = WeakKeyDictionary()


class CeleryTask(NamedTuple):
    """One attempt at a Celery task. All attempts share the task's id, even on different workers."""

    id: str
    #: Whether this attempt is a retry that hasn't started the job yet. If the retry calls the job a
    #: second time, that call is treated as an ordinary run.
    is_retry: bool
    #: The keys of the jobs that this attempt has started.
    begun_jobs: set[str]


def celery_task(job_key: str) -> CeleryTask | None:
    """Return the task that this thread runs for Celery, if any. Celery is never imported here."""
    celery: Any = sys.modules.get("celery")
    task = celery.current_app.current_worker_task if getattr(celery, "current_task", None) else None
    if task is None or task.request.id is None:
        return None

    begun = _BEGUN_JOBS.setdefault(task.request, set())
    return CeleryTask(task.request.id, bool(task.request.retries) and job_key not in begun, begun)


def give_own_name(wrapper: Callable[..., Any], key: str, caller: FrameType | None) -> None:
    """Rename the wrapper if looking up its name would find the original, unlocked function.

    APScheduler stores only a job's module and __qualname__. With @run_once, that name refers to the
    wrapper. After run_once(...)(job), it may still refer to the original function.
    """
    bare = _find(wrapper.__module__, wrapper.__qualname__)
    if bare is None or _innermost(bare) is not _innermost(wrapper):
        return

    namespace = vars(sys.modules[wrapper.__module__])
    if inspect.isfunction(bare) and caller is not None and caller.f_locals is namespace:
        # The wrapper is recreated whenever the module is imported, so it can be found by name. Set
        # the attribute on both functions, in case the module does job = run_once(...)(job).
        attribute = f"run_once({key.replace('.', '%2E')})"
        setattr(bare, attribute, wrapper)
        setattr(wrapper, attribute, wrapper)
        wrapper.__qualname__ += f".{attribute}"
    else:
        # Job stores reject a name containing <locals>, and their error will show this advice.
        wrapper.__qualname__ += ".<locals>.run_once (to store this job, define it with @run_once)"


def _find(module: str, name: str) -> Any:
    found: Any = sys.modules.get(module)
    return functools.reduce(lambda owner, part: getattr(owner, part, None), name.split("."), found)


def _innermost(function: Callable[..., Any]) -> object:
    inner = inspect.unwrap(function)
    return getattr(inner, "__func__", inner)
