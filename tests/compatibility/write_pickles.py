"""Prints the pickled errors and domains of the Python client in PYTHONPATH, for releases.py."""

import json
import pickle

import ticketing
from ticketing import Domain, RejectedError, RejectionCode, locks, testing

classes = [getattr(ticketing, name) for name in ticketing.__all__ if name.endswith("Error")]
values = [
    *(cls(RejectionCode.BAD_LEASE) if cls is RejectedError else cls() for cls in classes),
    Domain(),
    Domain(bytes(range(32))),
    locks.LockError("message", "name"),
    locks.LockNotOwnedError("message", "name"),
    locks._ExtensionRefusedError("message"),
    testing.DevServerError("message"),
]
pickles = {repr(value): pickle.dumps(value, protocol=0).decode("latin-1") for value in values}
print(json.dumps(pickles, indent=1))
