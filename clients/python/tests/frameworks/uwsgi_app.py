"""The application for a uWSGI that forks without the hooks of Python."""

import time

from wsgi_app import app, broker

__all__ = ["app"]

# A thread that wants the interpreter at the moment of such a fork can block the child.
backend = broker._backend
while not all(one.session and one.session.accepted for one in backend.engine._router.connections):
    time.sleep(0.01)
while not backend._sleep or backend.engine.timers.earliest < time.monotonic() + 3:
    time.sleep(0.01)
