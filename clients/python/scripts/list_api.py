"""Prints the public API, one entry a line, so that a compatible change only adds lines."""

from collections.abc import Iterator
from pathlib import Path

import griffe

SOURCES = Path(__file__).resolve().parents[1] / "src"
#: A program does not call these. It gets tickets from a broker.
UNLISTED = ("__del__", "__reduce__", "__slots__", "Ticket.__init__", "_Acquire.__init__")
MODULES = ("jobs", "locks", "pytest_plugin", "testing")
BY_POSITION = (griffe.ParameterKind.positional_only, griffe.ParameterKind.positional_or_keyword)


def resolved(value: str | griffe.Expr | None, package: griffe.Module) -> str:
    """Return an expression, or its value if it names a constant of the package."""
    if isinstance(value, griffe.ExprName | griffe.ExprAttribute):
        root, _, path = value.canonical_path.partition(".")
        if root == package.name:
            return resolved(package[path].value, package)
    return str(value)


def function_entries(name: str, function: griffe.Function) -> Iterator[str]:
    """Yield a function with its required parameters, and each parameter on its own."""
    parameters = [one for one in function.parameters if one.name not in ("self", "cls")]
    required = ", ".join(one.name for one in parameters if one.required)
    labels = "".join(f" [{label}]" for label in sorted(function.labels))
    yield f"{name}({required}) -> {function.returns}{labels}"
    for position, one in enumerate(parameters):
        assert one.kind is not None
        kind = f"{one.kind.value} {position}" if one.kind in BY_POSITION else one.kind.value
        default = "" if one.required else f" = {resolved(one.default, function.package)}"
        yield f"{name} parameter {one.name}: {one.annotation}{default} [{kind}]"


def class_entries(name: str, cls: griffe.Class) -> Iterator[str]:
    """Yield a class, its public bases and its members, including inherited ones."""
    yield f"{name} class"
    ancestors = cls.mro()
    exported = (*(cls.package.exports or ()), *(cls.module.exports or ()))
    private = {"Generic", *(one.name for one in ancestors if one.name not in exported)}
    for base in (base for one in (cls, *ancestors) for base in one.bases):
        if str(base).partition("[")[0] not in private:
            yield f"{name} extends {base}"
        if isinstance(base, griffe.Expr) and base.canonical_path.startswith("enum."):
            # A new member breaks the programs that match them all.
            members = sorted(key for key, one in cls.attributes.items() if one.value is not None)
            yield f"{name}: exactly {{{', '.join(members)}}}"
    for member_name, member in cls.all_members.items():
        path = f"{name}.{member_name}"
        if (member.is_special or not member.is_private) and not path.endswith(UNLISTED):
            yield from entries(path, member)


def entries(name: str, member: griffe.Object | griffe.Alias) -> Iterator[str]:
    """Yield the entries of anything that has a public name."""
    target = member.final_target if isinstance(member, griffe.Alias) else member
    if isinstance(target, griffe.Class):
        yield from class_entries(name, target)
    elif isinstance(target, griffe.Function):
        yield from function_entries(name, target)
        # Such a class has no public name, but programs use what the function returns.
        result = target.module.members.get(str(target.returns))
        if isinstance(result, griffe.Class) and result.is_private:
            yield from class_entries(result.name, result)
    elif isinstance(target, griffe.Attribute):
        annotation = "" if target.annotation is None else f": {target.annotation}"
        is_constant = target.name.isupper() or "Literal[" in str(target.value)
        value = f" = {resolved(target.value, target.package)}" if is_constant else ""
        yield f"{name}{annotation}{value}"
    else:
        raise TypeError(f"{name} is a {target.kind.value}: teach this script to list it")


def main() -> None:
    """Print the entries of all exported names."""
    package = griffe.load("ticketing", search_paths=[SOURCES], allow_inspection=False)
    assert isinstance(package, griffe.Module)
    for name in map(str, package.exports or ()):
        print(*entries(name, package.members[name]), sep="\n")
    for module in map(package.modules.__getitem__, MODULES):
        for name in map(str, module.exports or ()):
            print(*entries(f"{module.name}.{name}", module.members[name]), sep="\n")


if __name__ == "__main__":
    main()
