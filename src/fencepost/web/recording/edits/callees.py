"""Works out from the source which functions the affected code may call, even in a branch that no test takes.

A function that a test calls directly may rely on the lock of its callers. So an edit to a caller affects it, too.

A function, a class or a variable is found through the imports. But ``row.save()`` shows only the name of a method, and
``row`` may come from anywhere. So it calls ``Reading.save`` if any *source* of instances leads to that model. The
sources are the affected code, the tests that call it, and whatever may prepare a request, each with all that it uses.

Invariants
----------
- No variable has a type here, so it does not matter through which helpers, forms or containers an instance passes.
- Once any source computes the name of a model or a module, each definition with a called name counts.
"""

import re
from collections.abc import Iterable, Mapping
from functools import cached_property

from fencepost.web.recording.edits import conventions
from fencepost.web.recording.edits.definitions import Definition, DefinitionKind
from fencepost.web.recording.edits.references import References, attributes_in

_CODE = (DefinitionKind.FUNCTION, DefinitionKind.CLASS, DefinitionKind.VARIABLE)
_PROSE = re.compile(r"\w \w")
"""Tells a message such as ``No Reading found`` from a name, or from a type such as ``Reading | None``."""


def callees_of(
    callers: Mapping[Definition, str], sources: Iterable[Definition], references: References
) -> dict[str, str]:
    """Return the qualified name of each function that the callers have or may call, with the edit that affects it.

    The values of ``callers`` are their edits. ``sources`` is the other code that may pass them instances.
    """
    reach = _Reach(references)
    reach.add([*callers, *sources])
    edits = dict(callers)
    pending = list(callers)
    for caller in pending:
        for callee in reach.callees_of(caller):
            if callee not in edits:
                edits[callee] = edits[caller]
                pending.append(callee)
    callees: dict[str, str] = {}
    for definition, edit in edits.items():
        for place, _ in definition.functions():
            callees.setdefault(place.partition("::")[2], edit)
    return callees


class _Reach:
    """The definitions that some sources may use. The models among them are those of which they may hold an instance."""

    def __init__(self, references: References) -> None:
        self._references = references
        self._found: set[Definition] = set()
        self._attributes: set[str] = set()
        """The attributes that those mention."""
        self._is_unlimited = False

    def add(self, sources: Iterable[Definition]) -> None:
        new = set(sources)
        while new:
            self._found |= new
            self._is_unlimited |= any(map(conventions.computes_names, new))
            attributes = {name for each in new for name in self._attributes_of(each)} - self._attributes
            self._attributes |= attributes
            used = {each for user in new for each in self._used_by(user)}
            new = {*used, *self._behind(attributes), *self._members()} - self._found

    def callees_of(self, caller: Definition) -> list[Definition]:
        named = [each for name in sorted(self._attributes_of(caller)) for each in self._references.named(name)]
        if self._is_unlimited:
            by_name = [each for each in named if each.kind in (*_CODE, DefinitionKind.METHOD)]
        else:
            by_name = [each for each in named if each.kind is DefinitionKind.METHOD and each in self._found]
        return [*(each for each in self._references.used_by(caller) if each.kind in _CODE), *by_name]

    def _attributes_of(self, definition: Definition) -> set[str]:
        attributes = set(attributes_in(definition))
        return attributes | conventions.hooks_called_by(attributes)

    def _used_by(self, definition: Definition) -> list[Definition]:
        """Return what a definition names, also as in ``relationship("Reading")``, and what that may turn out to be."""
        texts = [text for text in definition.strings if not _PROSE.search(text)]
        words = {word for text in texts for word in re.findall(r"\w+", text)}
        used = self._references.used_by(definition) + [each for each in self._lineages if each.name in words]
        for name in conventions.fixtures_of(definition):
            used += filter(conventions.is_fixture, self._references.named(name))
        if definition.owner:  # for `self`
            used += self._references.owners_of(definition)
        if definition.kind is DefinitionKind.MODEL and self._is_polymorphic(definition):
            used += [model for model, lineage in self._lineages.items() if definition in lineage]
        return used

    def _behind(self, attributes: set[str]) -> list[Definition]:
        """Return the models that these attributes may yield although no field says so, and the code that sets them.

        Examples are ``meter.reading_set``, ``meter.readings`` for a ``related_name``, and ``request.tenant``.
        """
        models = [model for model, names in self._reverse_names.items() if names & attributes]
        return models + [each for each, names in self._stored_in_requests.items() if names & attributes]

    def _members(self) -> list[Definition]:
        models = [each for each in self._lineages if each in self._found]
        return [member for model in models for member in self._members_by_model[model] if self._may_use(member)]

    def _may_use(self, member: Definition) -> bool:
        return member.name in self._attributes or member.name.startswith("__")

    def _is_polymorphic(self, model: Definition) -> bool:
        return any(map(conventions.yields_subclasses, [model, *self._members_by_model[model]]))

    @cached_property
    def _members_by_model(self) -> dict[Definition, list[Definition]]:
        return {model: self._references.members_of(model) for model in self._references.of_kind(DefinitionKind.MODEL)}

    @cached_property
    def _lineages(self) -> dict[Definition, list[Definition]]:
        """Each model with its bases."""
        lineages = {model: [model] for model in self._members_by_model}
        for lineage in lineages.values():
            for model in lineage:
                lineage += [
                    each for each in self._references.used_by(model) if each in lineages and each not in lineage
                ]
        return lineages

    @cached_property
    def _reverse_names(self) -> dict[Definition, set[str]]:
        names = {}
        for model, lineage in self._lineages.items():
            parts = [part for each in lineage for part in (each, *self._members_by_model[each])]
            names[model] = conventions.all_reverse_names(model, parts)
        return names

    @cached_property
    def _stored_in_requests(self) -> dict[Definition, set[str]]:
        code = self._references.of_kind(DefinitionKind.FUNCTION, DefinitionKind.CLASS)
        return {each: names for each in code if (names := conventions.stored_in_request(each))}
