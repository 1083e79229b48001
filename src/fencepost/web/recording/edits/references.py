"""Finds the definitions of a project that may refer to a given one, and those to which it may refer.

Scopes are ignored, and a member of a model is known only by its own name. That finds too many references, which is
safe, and needs no knowledge of types.
"""

import ast
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from fencepost.web.recording.edits.definitions import Definition, DefinitionKind, Function, last_name
from fencepost.web.recording.edits.files import is_path_of
from fencepost.web.recording.edits.modules import Module, Modules, module_of

_ANY = "*"
_HELD = "."
_DOTTED_PATH = re.compile(r"\w+(?:[.:]\w+)*")
_TEMPLATE_CODE = re.compile(r"\{\{.*?\}\}|\{%.*?%\}", re.DOTALL)
_QUOTED = re.compile(r"""["']([^"'\s]+)["']""")


class _Symbol(NamedTuple):
    """A name in a module, or ``_ANY`` of its names. ``_HELD`` stands for the module as a value that is only stored."""

    module: Module
    name: str


def template(file: str, text: str = "") -> Definition:
    """Return the definition of a template. Its source is made of the names and strings within its tags."""
    code = " ".join(_TEMPLATE_CODE.findall(text))
    strings = [ast.Constant(each) for each in sorted(set(_QUOTED.findall(code)))]
    names = [ast.Name(each) for each in sorted(set(re.findall(r"\w+", _QUOTED.sub("", code))))]
    return Definition(file, DefinitionKind.TEMPLATE, ast.List([*strings, *names], ast.Load(), lineno=1))


class References:
    """An index of the names that each definition mentions."""

    def __init__(self, definitions: Mapping[str, Sequence[Definition]], modules: Modules) -> None:
        self.definitions = definitions
        """The definitions, by file."""
        self.imported: set[Module] = set()
        """The modules that an import statement may name."""
        self.star_importers: defaultdict[Module, set[Module]] = defaultdict(set)
        """The modules that have all names of a given one, because of ``import *``."""
        self._modules = modules
        self._copies: defaultdict[_Symbol, set[_Symbol]] = defaultdict(set)
        """The names to which ``from`` has bound a given one."""
        self._bound_modules: defaultdict[_Symbol, set[Module]] = defaultdict(set)
        """The modules for which a name stands."""
        self._by_symbol: defaultdict[tuple[Module, str], list[Definition]] = defaultdict(list)
        self._by_attribute: defaultdict[str, list[Definition]] = defaultdict(list)
        self._by_string: defaultdict[str, list[Definition]] = defaultdict(list)
        self._by_name: defaultdict[str, list[Definition]] = defaultdict(list)
        self._meanings: defaultdict[_Symbol, list[Definition]] = defaultdict(list)
        """The definitions for which a symbol may stand."""

        everything = self.of_kind(*DefinitionKind)
        for definition in everything:
            self._add_imports(definition)
        for symbol, bound in list(self._bound_modules.items()):
            for alias in self._with_aliases(symbol):
                self._bound_modules[alias] |= bound
        for definition in everything:
            self._add_mentions(definition)

    def of_kind(self, *kinds: DefinitionKind) -> list[Definition]:
        return [each for definitions in self.definitions.values() for each in definitions if each.kind in kinds]

    def named(self, name: str) -> list[Definition]:
        """Return the definitions of any module that have a name, or are imported under it."""
        return self._by_name[name]

    def members_of(self, model: Definition) -> list[Definition]:
        return [each for each in self.definitions.get(model.file, ()) if each.owner == model.name]

    def owners_of(self, member: Definition) -> list[Definition]:
        return [each for each in self.definitions.get(member.file, ()) if each.name == member.owner]

    def used_by(self, user: Definition) -> list[Definition]:
        """Return the definitions to which one may refer, other than the members of classes."""
        symbols = {each._replace(name=_ANY) if each.name == _HELD else each for each in self._symbols_in(user)}
        return _in_order(each for symbol in symbols for each in self._meanings.get(symbol, ()))

    def users_of(self, definition: Definition) -> list[Definition]:
        """Return the other definitions that may refer to one: by a variable, an attribute, or a path in a string."""
        if definition.kind is DefinitionKind.TEMPLATE:
            return self.naming_file(definition.file)
        if not definition.name:
            return []
        if definition.owner:
            return self.with_attribute([definition.name])
        aliases = self._with_aliases(_symbol_of(definition))
        users = [user for alias in aliases for user in (*self._by_symbol[alias], *self._by_symbol[alias.module, _ANY])]
        for alias in aliases:
            holders = self._by_symbol[alias.module, _HELD]
            # With `render(page, {"conf": conf})`, a variable of `conf` matters only where its name is mentioned.
            users += (
                self.with_attribute([alias.name]) if holders and definition.kind is DefinitionKind.VARIABLE else holders
            )
        return _in_order(user for user in users if user is not definition)

    def naming_file(self, file: str) -> list[Definition]:
        """Return the definitions that have the end of the path of a file in a string."""
        return _in_order(user for text, users in self._by_string.items() if is_path_of(text, file) for user in users)

    def with_attribute(self, names: Iterable[str]) -> list[Definition]:
        """Return the definitions that may use an attribute with one of these names, even through a string."""
        return _in_order(user for name in names for user in self._by_attribute[name])

    def with_string(self, text: str) -> list[Definition]:
        """Return the definitions that have a string, as ``send_task("remind")`` has.

        Templates and routes do not count, since their strings name pages.
        """
        users = self._by_string.get(text, ())
        return _in_order(user for user in users if user.kind not in (DefinitionKind.TEMPLATE, DefinitionKind.ROUTE))

    def _with_aliases(self, original: _Symbol) -> list[_Symbol]:
        symbols = [original]
        for symbol in symbols:
            elsewhere = {_Symbol(module, symbol.name) for module in self.star_importers[symbol.module]}
            symbols.extend((elsewhere | self._copies[symbol]).difference(symbols))
        return symbols

    def _add_imports(self, definition: Definition) -> None:
        module = module_of(definition.file)
        for node in definition.nodes:
            if isinstance(node, ast.Import):
                for alias in node.names:
                    self.imported |= self._modules.named(alias.name)
                    bound = alias.name if alias.asname else alias.name.partition(".")[0]
                    self._bound_modules[_Symbol(module, alias.asname or bound)] |= self._modules.named(bound)
            elif isinstance(node, ast.ImportFrom):
                for source in self._modules.sources_of(node, definition.file):
                    for alias in node.names:
                        self._add_import_from(source, alias, module)

    def _add_import_from(self, source: Module, alias: ast.alias, importer: Module) -> None:
        children = self._modules.children([source], alias.name)
        self.imported |= {source, *children}
        if alias.name == "*":
            self.star_importers[source].add(importer)
            return
        copy = _Symbol(importer, alias.asname or alias.name)
        self._copies[_Symbol(source, alias.name)].add(copy)
        self._bound_modules[copy] |= children

    def _add_mentions(self, definition: Definition) -> None:
        if definition.name and definition.kind is not DefinitionKind.IMPORT:
            aliases = self._with_aliases(_symbol_of(definition))
            for name in {alias.name for alias in aliases}:
                self._by_name[name].append(definition)
            for alias in () if definition.owner else aliases:
                self._meanings[alias].append(definition)
                self._meanings[alias._replace(name=_ANY)].append(definition)
        for text in definition.strings:
            self._by_string[text].append(definition)
        for name in set(attributes_in(definition)):
            self._by_attribute[name].append(definition)
        if definition.kind is not DefinitionKind.TEMPLATE:  # that sees only the objects that it is given
            for symbol in set(self._symbols_in(definition)):
                self._by_symbol[symbol].append(definition)

    def _symbols_in(self, definition: Definition) -> Iterator[_Symbol]:
        own = module_of(definition.file)
        qualifiers = {node.value for node in definition.nodes if isinstance(node, ast.Attribute)}
        looked_into = {node for call in definition.nodes if isinstance(call, ast.Call) for node in _inspected_by(call)}
        for node in definition.nodes:
            match node:
                case ast.Name(id="globals"):
                    yield _Symbol(own, _ANY)
                case ast.Name(id=name, ctx=ast.Load()):
                    yield _Symbol(own, name)
                case ast.Attribute(value=qualifier, attr=name):
                    yield from (_Symbol(module, name) for module in self._modules_for(qualifier, own))
                case ast.Constant(value=str(text)) if _DOTTED_PATH.fullmatch(text):
                    yield from self._symbols_in_path(re.split("[.:]", text))
            if node not in qualifiers:
                yield from (
                    _Symbol(each, _ANY if node in looked_into else _HELD) for each in self._modules_for(node, own)
                )

    def _symbols_in_path(self, parts: Sequence[str]) -> Iterator[_Symbol]:
        for end in range(1, len(parts)):
            yield from (_Symbol(module, parts[end]) for module in self._modules.named(".".join(parts[:end])))

    def _modules_for(self, node: ast.AST, own: Module) -> set[Module]:
        """Return the modules that an expression may stand for."""
        match node:
            case ast.Name(id=name, ctx=ast.Load()):
                return self._bound_modules.get(_Symbol(own, name), set())
            case ast.Attribute(value=qualifier, attr=name):
                parents = self._modules_for(qualifier, own)
                bound = [self._bound_modules.get(_Symbol(parent, name), set()) for parent in parents]
                return self._modules.children(parents, name).union(*bound)
        return set()


def _symbol_of(definition: Definition) -> _Symbol:
    return _Symbol(module_of(definition.file), definition.name)


def _in_order(definitions: Iterable[Definition]) -> list[Definition]:
    return sorted(set(definitions), key=lambda each: (each.file, each.node.lineno, each.name))


def _inspected_by(call: ast.Call) -> list[ast.expr]:
    """Return the arguments of which a call may use any attribute, as ``getattr(handlers, name)`` does."""
    if last_name(call) in ("getattr", "hasattr") and any(isinstance(each, ast.Constant) for each in call.args[1:2]):
        return []
    return [*call.args, *(keyword.value for keyword in call.keywords)]


def attributes_in(definition: Definition) -> Iterator[str]:
    """Yield the names of the attributes that a definition may use, even through a string."""
    is_class_attribute = bool(definition.owner) and not isinstance(definition.node, Function)
    if definition.kind is DefinitionKind.TEMPLATE or is_class_attribute:  # as in `url = property(_get_url)`
        yield from definition.names - {definition.name}
    yield from (node.attr for node in definition.nodes if isinstance(node, ast.Attribute))
    yield from (text.rpartition(".")[2] for text in definition.strings if _DOTTED_PATH.fullmatch(text))
