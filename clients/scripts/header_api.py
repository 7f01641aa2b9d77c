#!/usr/bin/env python3
"""Prints the public API of a C or C++ header as clang sees it, one entry a line.

header_api.py HEADER CLANG_ARGUMENT...
"""

import json
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

CLANG = "clang-22"
# Only the library allocates these C structs, so they may gain fields at their ends.
GROWING_STRUCTS = ("ticketing_event",)
FUNCTIONS = (
    "FunctionDecl",
    "CXXMethodDecl",
    "CXXConstructorDecl",
    "CXXConversionDecl",
    "CXXDestructorDecl",
)
NOT_API = ("FriendDecl", "FullComment", "StaticAssertDecl")

Node = dict[str, Any]


def children(node: Node, *kinds: str) -> list[Node]:
    """Returns the nodes of these kinds directly below a node."""
    return [child for child in node.get("inner", []) if child.get("kind") in kinds]


class Header:
    """The declarations and macros of one header."""

    def __init__(self, path: str, arguments: list[str]) -> None:
        self.text = Path(path).read_bytes()
        self.is_c = path.endswith(".h")
        self.command = [CLANG, "-x", "c" if self.is_c else "c++", *arguments, path]
        self.types: dict[str, str] = {}

    def clang(self, *arguments: str) -> str:
        """Returns what clang prints about the header."""
        return subprocess.check_output([*self.command, *arguments], text=True)

    def entries(self) -> Iterator[str]:
        """Yields the whole API. That of C++ is the namespace, without the C header."""
        options = ("-Xclang", "-ast-dump=json", "-Xclang", "-ast-dump-filter=ticketing")
        trees = self.clang("-fsyntax-only", *options)
        for tree in re.findall(r"^\{$.*?^\}$", trees, re.MULTILINE | re.DOTALL):
            node = json.loads(tree)
            if self.is_c or node["kind"] == "NamespaceDecl":
                yield from self.declaration(node, "")
        if self.is_c:
            macros = self.clang("-E", "-dM").splitlines()
            yield from (line.strip() for line in macros if line.startswith("#define TICKETING_"))

    def source(self, node: Node) -> str:
        """Returns a node's text in the header."""
        begin, end = (at.get("expansionLoc", at) for at in node["range"].values())
        return " ".join(self.text[begin["offset"] : end["offset"] + end["tokLen"]].decode().split())

    def qualified(self, node: Node) -> str:
        """Returns a node's type, with the full names of our types outside template arguments."""
        written = node["type"]["qualType"]
        return re.sub(r"<.*?>|[\w:]+", lambda word: self.types.get(word[0], word[0]), written)

    def declaration(self, node: Node, scope: str) -> Iterator[str]:
        """Yields the entries of a declaration, and of all that it contains."""
        kind, name = node["kind"], scope + node.get("name", "")
        if node.get("isImplicit") or kind in NOT_API or kind.endswith("Attr"):
            return
        if kind in ("CXXRecordDecl", "EnumDecl", "TypeAliasDecl"):
            self.types[node["name"]] = name
        if kind == "NamespaceDecl":
            for child in node["inner"]:
                yield from self.declaration(child, f"{name}::")
        elif kind in ("RecordDecl", "CXXRecordDecl"):
            yield from self.record(node, name)
        elif kind == "EnumDecl":
            yield from enumeration(node, name)
        elif kind in FUNCTIONS:
            yield from self.function(node, name)
        elif kind == "FunctionTemplateDecl":
            kinds = ("TemplateTypeParmDecl", "NonTypeTemplateParmDecl")
            parameters = ", ".join(map(self.source, children(node, *kinds)))
            yield from self.function(children(node, *FUNCTIONS)[0], f"{name}<{parameters}>")
        elif kind in ("TypedefDecl", "TypeAliasDecl"):
            yield f"{name} = {node['type']['qualType']}"
        elif kind == "VarDecl":
            yield f"{name}: {self.source(node)}"
        else:
            sys.exit(f"error: {name} is a {kind}; add that kind of declaration to {__file__}")

    def function(self, node: Node, name: str) -> Iterator[str]:
        """Yields the signature, and the default of each parameter that has one."""
        marks = [mark for mark in ("virtual", "pure", "explicitlyDeleted") if node.get(mark)]
        marks += [node["storageClass"]] if "storageClass" in node else []
        marks += ["explicit"] if self.source(node).startswith("explicit ") else []
        signature = " ".join([f"{name}:", *marks, self.qualified(node)])
        yield signature
        for index, parameter in enumerate(children(node, "ParmVarDecl")):
            if "init" in parameter:
                yield f"{signature}: parameter {index} = {self.source(parameter['inner'][0])}"

    def record(self, node: Node, name: str) -> Iterator[str]:
        """Yields a struct or class with its bases and its members that are not private."""
        yield f"{name}: {node['tagUsed']}" + (" final" if children(node, "FinalAttr") else "")
        for base in node.get("bases", []):
            yield f"{name}: derives {base['access']} from {self.qualified(base)}"
        access = "private" if node["tagUsed"] == "class" else "public"
        field_count = 0
        for child in node.get("inner", []):
            if child["kind"] == "AccessSpecDecl":
                access = child["access"]
            elif access == "private":
                continue
            elif child["kind"] == "FieldDecl":
                # Programs initialise structs by position.
                yield f"{name}: field {field_count}: {self.source(child)}"
                field_count += 1
            else:
                mark = "" if access == "public" else f" ({access})"
                yield from (entry + mark for entry in self.declaration(child, f"{name}::"))
        if self.is_c and field_count and name not in GROWING_STRUCTS:
            yield f"{name}: {field_count} fields"


def enumeration(node: Node, name: str) -> Iterator[str]:
    """Yields an enum, the number of each constant, and all names: one more breaks a `switch`."""
    yield f"{name}: enum {node.get('scopedEnumTag', '')}".strip()
    constants = children(node, "EnumConstantDecl")
    yield f"{name}: exactly {{{', '.join(sorted(one['name'] for one in constants))}}}"
    number = -1
    for constant in constants:
        cast = (children(constant, "ImplicitCastExpr") or [constant])[0]
        explicit = children(cast, "ConstantExpr")
        number = int(explicit[0]["value"]) if explicit else number + 1
        yield f"{name}: {constant['name']} = {number}"


if __name__ == "__main__":
    if not sys.argv[1:]:
        sys.exit("usage: header_api.py HEADER CLANG_ARGUMENT...")
    print("\n".join(Header(sys.argv[1], sys.argv[2:]).entries()))
