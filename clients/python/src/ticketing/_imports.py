"""Keeps a broker's threads from importing under `python -X lazy_imports=all`.

If the process forks while another thread is importing, the child can't use that import.
"""

import contextlib
import sys
import types


def resolve_lazy_imports(package: str) -> None:
    """Finish the imports of a package, and of the standard library's modules that it depends on."""
    if getattr(sys, "get_lazy_imports", str)() != "all":
        return

    allowed = sys.stdlib_module_names | {package}
    found = [package]
    for name in found:
        module = sys.modules.get(name)
        for attribute in list(getattr(module, "__dict__", ())):
            with contextlib.suppress(Exception):  # A module may be missing on this platform.
                value = getattr(module, attribute)  # This resolves a lazy import.
                source = value.__name__ if isinstance(value, types.ModuleType) else value.__module__
                if source not in found and source.partition(".")[0] in allowed:
                    found.append(source)
