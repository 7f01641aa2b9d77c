"""Prints the public API of a crate, one entry a line: rust_api.py FOLDER CRATE

FOLDER has rustdoc's JSON of all crates of the workspace. An item counts under each path by which a
program can name it, wherever it is defined. So moving it changes no entry.
"""

import json
import re
import sys
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Any

Json = Any

OWN_PREFIX = "ticketing_"
STANDARD_CRATES = {"alloc", "core", "std"}
# Names of the standard library that this workspace has too.
AMBIGUOUS = {"Error", "Instant"}
AUTO_TRAITS = {"Send", "Sync", "Unpin"}
# The values of constants in a module of this name may change.
LIMITS = "limits"


def tagged(value: Json) -> tuple[str, Json]:
    """Splits a variant of one of rustdoc's enums into its name and content."""
    return (value, None) if isinstance(value, str) else next(iter(value.items()))


def enclosed(opening: str, parts: list[str], closing: str) -> str:
    return opening + ", ".join(parts) + closing if parts else ""


class Crate:
    """The documentation of one crate, and the text of its types."""

    def __init__(self, file: Path) -> None:
        self.folder = file.parent
        self.json = json.loads(file.read_text(encoding="utf-8"))

    def item(self, number: int) -> Json:
        return self.json["index"][str(number)]

    def resolve(self, number: int) -> tuple[Crate, Json] | None:
        """Finds an item in the crate that defines it. None if that is not one of ours."""
        if str(number) in self.json["index"]:
            return self, self.item(number)
        place = self.json["paths"][str(number)]
        if not place["path"][0].startswith(OWN_PREFIX):
            return None
        crate = load(self.folder, place["path"][0])
        for other, known in crate.json["paths"].items():
            if (known["path"], known["kind"]) == (place["path"], place["kind"]):
                return crate, crate.item(other)
        raise LookupError(f"{'::'.join(place['path'])} is re-exported, but hidden")

    def path(self, path: Json) -> str:
        place = self.json["paths"].get(str(path["id"]))
        parts = place["path"] if place else [OWN_PREFIX, path["path"].rpartition("::")[2]]
        crate, name = parts[0], parts[-1]
        if crate in STANDARD_CRATES:
            name = f"std::{name}" if name in AMBIGUOUS else name
        elif not crate.startswith(OWN_PREFIX):
            name = f"{crate}::{name}"
        return f"{name}{self.arguments(path['args'])}"

    def arguments(self, arguments: Json) -> str:
        match tagged(arguments or "none"):
            case "none", _:
                return ""
            case "parenthesized", call:
                return f"({', '.join(map(self.type, call['inputs']))}){self.output(call)}"
            case _, angled:
                parts = [self.term(each) for each in angled["args"]]
                for constraint in angled["constraints"]:
                    kind, value = tagged(constraint["binding"])
                    text = f" = {self.term(value)}" if kind == "equality" else self.bounds(value)
                    parts.append(constraint["name"] + text)
        return enclosed("<", parts, ">")

    def term(self, term: Json) -> str:
        kind, value = tagged(term)
        if kind == "type":
            return self.type(value)
        return str(value if kind == "lifetime" else value["expr"])

    def output(self, signature: Json) -> str:
        return f" -> {self.type(signature['output'])}" if signature["output"] else ""

    def bound(self, bound: Json) -> str:
        match tagged(bound):
            case "trait_bound", value:
                return ("?" if value["modifier"] == "maybe" else "") + self.path(value["trait"])
            case "use", captured:
                return f"use<{', '.join(tagged(each)[1] for each in captured)}>"
        return str(bound["outlives"])

    def bounds(self, bounds: Json, opening: str = ": ") -> str:
        return opening + " + ".join(map(self.bound, bounds)) if bounds else ""

    def type(self, type_: Json) -> str:
        match tagged(type_):
            case "resolved_path", path:
                return self.path(path)
            case "primitive", "never":
                # In Rust 1.100, `Infallible` is an alias of this type.
                return "Infallible"
            case "generic" | "primitive", name:
                return str(name)
            case "tuple", parts:
                return f"({', '.join(map(self.type, parts))})"
            case "slice", element:
                return f"[{self.type(element)}]"
            case "array", array:
                return f"[{self.type(array['type'])}; {array['len']}]"
            case "impl_trait", bounds:
                return self.bounds(bounds, "impl ")
            case "dyn_trait", value:
                traits = [self.path(each["trait"]) for each in value["traits"]]
                return "dyn " + " + ".join(filter(None, [*traits, value["lifetime"]]))
            case "borrowed_ref", value:
                lifetime = f"{value['lifetime']} " if value["lifetime"] else ""
                return f"&{lifetime}{'mut ' * value['is_mutable']}{self.type(value['type'])}"
            case "raw_pointer", value:
                return f"*{'mut' if value['is_mutable'] else 'const'} {self.type(value['type'])}"
            case "function_pointer", value:
                return "fn" + self.signature(value["sig"])
            case "qualified_path", value:
                return f"{self.type(value['self_type'])}::{value['name']}"
        raise LookupError(f"unknown kind of type: {type_}")

    def signature(self, signature: Json) -> str:
        inputs = ", ".join(self.type(type_) for _, type_ in signature["inputs"])
        return f"({inputs}){self.output(signature)}"

    def generics(self, generics: Json) -> str:
        """The parameters, and after them the bounds of a `where` clause."""
        parts = []
        for parameter in generics["params"]:
            _, value = tagged(parameter["kind"])
            if not value.get("is_synthetic"):
                parts.append(parameter["name"] + self.bounds(value.get("bounds")))
        for predicate in generics["where_predicates"]:
            value = predicate["bound_predicate"]
            parts.append(self.type(value["type"]) + self.bounds(value["bounds"]))
        return enclosed("<", parts, ">")


@cache
def load(folder: Path, name: str) -> Crate:
    return Crate(folder / f"{name}.json")


def entries(crate: Crate, item: Json, path: str) -> Iterator[str]:
    match tagged(item["inner"]):
        case "module", module:
            yield f"{path}: mod"
            yield from members(crate, module["items"], path)
        case "function", function:
            yield from (f"{path}: {form}" for form in forms(crate, function))
        case "constant", constant:
            value = constant["const"]["value"] or constant["const"]["expr"]
            is_limit = LIMITS in Path(item["span"]["filename"]).with_suffix("").parts
            yield f"{path}: const {crate.type(constant['type'])}" + f" = {value}" * (not is_limit)
        case "assoc_const" | "static", constant:
            yield f"{path}: const {crate.type(constant['type'])}"
        case "type_alias" | "assoc_type", alias:
            yield f"{path}: type" + (f" = {crate.type(alias['type'])}" if alias["type"] else "")
        case "struct", struct:
            yield f"{path}: struct{crate.generics(struct['generics'])}"
            yield from fields(crate, item, struct["kind"], path)
            yield from implementations(crate, struct["impls"], path)
        case "enum", enum:
            yield f"{path}: enum{crate.generics(enum['generics'])}"
            yield from members(crate, enum["variants"], path)
            yield from exhaustive(item, [crate.item(one)["name"] for one in enum["variants"]], path)
            yield from implementations(crate, enum["impls"], path)
        case "variant", variant:
            number = variant["discriminant"]
            yield f"{path}: variant" + (f" = {number['value']}" if number else "")
            yield from fields(crate, item, variant["kind"], path)
        case "trait", trait:
            yield f"{path}: trait{crate.generics(trait['generics'])}{crate.bounds(trait['bounds'])}"
            yield from members(crate, trait["items"], path)
            required = [
                member["name"]
                for member in map(crate.item, trait["items"])
                if not member["inner"].get("function", {}).get("has_body")
            ]
            yield f"{path}: requires {{{', '.join(sorted(required))}}}"
        case kind, _:
            raise LookupError(f"{path}: unknown kind of item: {kind}")


def forms(crate: Crate, function: Json) -> Iterator[str]:
    """Each way to call a function is an entry, so that it may gain one."""
    header = function["header"]
    words = "".join(f"{word} " for word in ("async", "unsafe") if header[f"is_{word}"])
    text = f"{words}fn{crate.generics(function['generics'])}{crate.signature(function['sig'])}"
    yield text
    if future := re.fullmatch(r"(.*) -> impl Future<Output = (.*)> \+ Send \+ use<>", text):
        yield f"async {future[1]} -> {future[2]}"
    if header["is_const"]:
        yield "const fn"


def members(crate: Crate, numbers: list[int], parent: str) -> Iterator[str]:
    for item in map(crate.item, numbers):
        use = item["inner"].get("use")
        if use is None:
            yield from entries(crate, item, f"{parent}::{item['name']}")
        elif (found := crate.resolve(use["id"])) is None:
            yield f"{parent}::{use['name']}: use {use['source']}"
        elif use["is_glob"]:
            yield from members(found[0], found[1]["inner"]["module"]["items"], parent)
        else:
            yield from entries(*found, f"{parent}::{use['name']}")


def fields(crate: Crate, item: Json, shape: Json, path: str) -> Iterator[str]:
    kind, content = tagged(shape)
    if content is None:
        return
    numbers = content if kind == "tuple" else content["fields"]
    is_whole = None not in numbers if kind == "tuple" else not content["has_stripped_fields"]
    public = [crate.item(number) for number in numbers if number is not None]
    for field in public:
        yield f"{path}.{field['name']}: {crate.type(field['inner']['struct_field'])}"
    if is_whole:
        yield from exhaustive(item, [field["name"] for field in public], path)


def exhaustive(item: Json, names: list[str], path: str) -> Iterator[str]:
    """One more field or variant breaks the programs that name them all."""
    if "non_exhaustive" not in item["attrs"]:
        yield f"{path}: exactly {{{', '.join(sorted(names))}}}"


def implementations(crate: Crate, numbers: list[int], path: str) -> Iterator[str]:
    for block in (crate.item(number)["inner"]["impl"] for number in numbers):
        if block["trait"] is None:
            yield from members(crate, block["items"], path)
            continue
        trait = crate.path(block["trait"])
        is_unstable = block["is_synthetic"] and trait not in AUTO_TRAITS
        if block["blanket_impl"] or block["is_negative"] or is_unstable or "Structural" in trait:
            continue
        yield f"{path}: impl {trait} for {crate.type(block['for'])}"
        for member in map(crate.item, block["items"]):
            if "assoc_type" in member["inner"]:
                yield from entries(crate, member, f"{path}::<{trait}>::{member['name']}")


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    crate = load(Path(sys.argv[1]), sys.argv[2])
    print(*sorted(set(entries(crate, crate.item(crate.json["root"]), sys.argv[2]))), sep="\n")


if __name__ == "__main__":
    main()
