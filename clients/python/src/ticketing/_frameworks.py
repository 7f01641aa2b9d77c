"""What run_once has to know of the schedulers that store a job by its name, or retry it."""

from __future__ import annotations

import functools
import inspect
import sys
from collections.abc import Callable
from types import FrameType
from typing import Any, Final, NamedTuple
from weakref import WeakKeyDictionary

#: By Celery's request, which lives as long as its try.
_BEGUN_JOBS: Final[WeakKeyDictionary[object, set[str]]] = WeakKeyDictionary()


class CeleryTask(NamedTuple):
    """One try of a Celery task. All its tries have the same id, on whichever worker they run."""

    id: str
    #: False once this try has begun the job, because a retry repeats a failed run only once.
    is_retry: bool
    #: The keys of the jobs that this try has begun.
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
    """Keep the name of a wrapper from leading to the function without its lock.

    APScheduler's stores keep only the module and __qualname__ of a job. A decorator's wrapper takes
    the function's place under that name. After run_once(...)(job), the function may still be there.
    """
    bare = _find(wrapper.__module__, wrapper.__qualname__)
    if bare is None or _innermost(bare) is not _innermost(wrapper):
        return
    namespace = vars(sys.modules[wrapper.__module__])
    if inspect.isfunction(bare) and caller is not None and caller.f_locals is namespace:
        # Each import of the function's module makes this wrapper again, so a name can lead to it.
        # Both get the attribute, because the module may go on with job = run_once(...)(job).
        attribute = f"run_once({key.replace('.', '%2E')})"
        setattr(bare, attribute, wrapper)
        setattr(wrapper, attribute, wrapper)
        wrapper.__qualname__ += f".{attribute}"
    else:
        # Stores refuse a name with <locals>, and their message shows it.
        wrapper.__qualname__ += ".<locals>.run_once (to store this job, define it with @run_once)"


def _find(module: str, name: str) -> Any:
    found: Any = sys.modules.get(module)
    return functools.reduce(lambda owner, part: getattr(owner, part, None), name.split("."), found)


def _innermost(function: Callable[..., Any]) -> object:
    inner = inspect.unwrap(function)
    return getattr(inner, "__func__", inner)
