"""Finds the top-level fields of a GraphQL document. It leaves validation to the application."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field

_TOKEN = re.compile(r'"""(?:\\"""|.)*?"""|"(?:\\.|[^"\\])*"|#[^\n\r]*|\.\.\.|\w+|[^\s,\ufeff]', re.DOTALL)
_NAME = re.compile(r"[_A-Za-z]\w*", re.ASCII)
_CLOSING = {"(": ")", "{": "}"}
_FRAGMENT = "fragment"
_KINDS = ("query", "mutation", "subscription", _FRAGMENT)


@dataclass
class GraphqlDefinition:
    """An operation or a fragment."""

    kind: str
    name: str = ""
    fields: set[str] = field(default_factory=set)
    """The top-level fields, by their own names instead of their aliases."""
    spreads: set[str] = field(default_factory=set)
    """The names of the fragments that add top-level fields."""


def selected_operation(document: str, name: object) -> GraphqlDefinition:
    """Return the operation that a server executes, with the fields of its fragments.

    Raises:
        ValueError: If the text is not a GraphQL document with such an operation.
    """
    definitions = list(_Parser(document).definitions())
    fragments = {each.name: each for each in definitions if each.kind == _FRAGMENT}
    operations = [each for each in definitions if each.kind != _FRAGMENT]
    if len(operations) > 1:
        operations = [each for each in operations if each.name == name]
    (operation,) = operations
    while used := operation.spreads & fragments.keys():
        fragment = fragments.pop(used.pop())
        operation.fields |= fragment.fields
        operation.spreads |= fragment.spreads
    operation.fields.discard("__typename")  # clients add it by themselves
    return operation


class _Parser:
    """A parser for the definitions of one document."""

    def __init__(self, document: str) -> None:
        self._tokens = (match[0] for match in _TOKEN.finditer(document) if not match[0].startswith("#"))
        self._next = next(self._tokens, "")

    def definitions(self) -> Iterator[GraphqlDefinition]:
        while self._next:
            definition = GraphqlDefinition("query" if self._next == "{" else self._take())
            if definition.kind not in _KINDS:
                raise ValueError(f"{definition.kind} begins no definition")
            if _NAME.fullmatch(self._next):
                definition.name = self._take()
            self._skip_group("(")
            if self._accept("on"):
                self._take_name()
            self._skip_directives()
            self._read_selections(definition)
            yield definition

    def _read_selections(self, definition: GraphqlDefinition) -> None:
        if not self._accept("{"):
            raise ValueError("a selection set is missing")
        while not self._accept("}"):
            if self._accept("..."):
                self._read_fragment(definition)
            else:
                self._read_field(definition)

    def _read_field(self, definition: GraphqlDefinition) -> None:
        name = self._take_name()
        if self._accept(":"):
            name = self._take_name()
        definition.fields.add(name)
        self._skip_group("(")
        self._skip_directives()
        self._skip_group("{")

    def _read_fragment(self, definition: GraphqlDefinition) -> None:
        if self._accept("on"):
            self._take_name()
        elif _NAME.fullmatch(self._next):
            definition.spreads.add(self._take())
            self._skip_directives()
            return
        self._skip_directives()
        self._read_selections(definition)

    def _skip_directives(self) -> None:
        while self._accept("@"):
            self._take_name()
            self._skip_group("(")

    def _skip_group(self, opening: str) -> None:
        if not self._accept(opening):
            return
        depth = 1
        while depth:
            token = self._take()
            if token == opening:
                depth += 1
            elif token == _CLOSING[opening]:
                depth -= 1

    def _accept(self, token: str) -> bool:
        if self._next != token:
            return False
        self._take()
        return True

    def _take_name(self) -> str:
        if not _NAME.fullmatch(self._next):
            raise ValueError("a name is missing")
        return self._take()

    def _take(self) -> str:
        token = self._next
        if not token:
            raise ValueError("the document is incomplete")
        self._next = next(self._tokens, "")
        return token
