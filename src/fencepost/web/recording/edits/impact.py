"""Works out from the source which code can lead to an edit.

That a request has not run a changed function in its test proves little, because a replay takes other paths: it commits,
loses a race, and talks to PostgreSQL. But each of those paths branches off in code that the request does run. So a
definition is *affected* if it has changed, or if it mentions an affected one. A request that runs no affected function,
takes no affected route, renders no affected template and queries the table of no affected model cannot reach the edit.

That holds only for code that is reached by its name, or by one of the ``conventions``. Anything else *escapes*, and
then every request is affected.

Models and templates are *data*: nearly all code leads to some. So what merely uses affected data never escapes, and
counts only if a request runs it. An error handler that renders an edited template does not affect every request.

Invariants
----------
- Each changed file is inert, or counts once it is opened, or its changed definitions are affected, or it escapes.
- All users of an affected definition are affected. The exceptions are a model that only has a relation to an affected
  one, and a test that uses data or a method of a model, since no test is replayed.
- A definition that may call changed code has known users, or is a view, a task or a hook of a sender, or it escapes.
"""

import ast
import contextlib
from collections import deque
from collections.abc import Hashable, Iterable, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from fencepost.web.data.project import is_migration_file
from fencepost.web.recording.edits import conventions, files
from fencepost.web.recording.edits.callees import callees_of
from fencepost.web.recording.edits.definitions import (
    Definition,
    DefinitionKind,
    definitions_in,
    differing,
    last_name,
    models_in,
    parse,
)
from fencepost.web.recording.edits.git import WorkingTree
from fencepost.web.recording.edits.modules import Module, Modules, module_of
from fencepost.web.recording.edits.references import References, template

_MARKED = (
    DefinitionKind.FUNCTION,
    DefinitionKind.CLASS,
    DefinitionKind.MODEL,
    DefinitionKind.METHOD,
    DefinitionKind.ROUTE,
)
"""The kinds that a request can be seen to use. The others count through their users."""
_DATA = (DefinitionKind.MODEL, DefinitionKind.FIELD, DefinitionKind.TEMPLATE)


@dataclass
class Impact:
    """What the edits can affect. Files are relative to the root of the repository.

    Each mapping of affected things has, as its values, the name of an edit that affects the key.
    """

    reason_for_all: str = ""
    """Why the edits may affect any request, or empty."""
    reasons_on_import: dict[str, str] = field(default_factory=dict)
    """Further such reasons, each of which holds once the tests import a file. A script, say, is never imported."""
    functions: set[str] = field(default_factory=set)
    """The changed functions of the application, as ``file::function``."""
    code: dict[Definition, str] = field(default_factory=dict)
    """The affected functions, classes, models and routes of the application."""
    callers: set[Definition] = field(default_factory=set)
    """The part of that which has changed or may call changed code, and does not only use a model or a template."""
    callees: dict[str, str] = field(default_factory=dict)
    """The qualified names of the functions that those may call. A function may rely on the lock of its caller."""
    views: set[Definition] = field(default_factory=set)
    """The affected classes whose methods a framework calls for a request or a command."""
    templates: dict[str, str] = field(default_factory=dict)
    files: set[str] = field(default_factory=set)
    """The other changed files, which matter only if the tests open them."""
    tables: dict[str, str] = field(default_factory=dict)
    """The words of the changed migrations, which may be tables that have no model."""
    tests: dict[str, str] = field(default_factory=dict)
    """The affected tests, each as ``file``, ``file::name`` or ``Class.method``."""
    fixtures: dict[str, str] = field(default_factory=dict)
    added: set[str] = field(default_factory=set)
    """The functions and classes of the application that the revision does not have, as ``file::name``."""
    alters_models: bool = False
    """Whether a model is affected by more than an addition, such as that of a field or of a migration."""
    schema_edit: str = ""
    """An edit that may change the schema of the database, if there is one."""


def impact_of(tree: WorkingTree, test_patterns: Sequence[str], unit_functions: Sequence[str] = ()) -> Impact:
    """Return what the edits can affect. ``unit_functions`` has the paths of ``fencepost_functions``."""
    return _Analysis(tree, test_patterns, unit_functions).run()


@dataclass(frozen=True)
class _Step:
    """An affected definition, and how the search has got there."""

    definition: Definition
    edit: Definition
    used: Definition | None = None
    """The affected definition that this one uses, or None if this one has changed itself."""
    is_through_data: bool = False
    """Whether a model or a template lies on the way from the edit."""
    is_former: bool = False
    """Whether the definition is that of the revision, and is gone or different now."""

    @property
    def state(self) -> Hashable:
        """A key that is equal for two steps if the same ones follow them."""
        used = self.used if self.definition.kind is DefinitionKind.VARIABLE else self.used and self.used.kind
        return self.definition, used, self.is_through_data

    def to(self, definitions: Iterable[Definition]) -> list[_Step]:
        is_through_data = self.is_through_data or self.definition.kind in _DATA
        return [_Step(each, self.edit, self.definition, is_through_data) for each in definitions]

    def uses(self, *kinds: DefinitionKind) -> bool:
        return self.used is not None and self.used.kind in kinds


class _Analysis:
    """One search from the edits to the code that can reach them."""

    def __init__(self, tree: WorkingTree, test_patterns: Sequence[str], unit_functions: Sequence[str]) -> None:
        self._tree = tree
        self._test_patterns = test_patterns
        self._unit_functions = {path.replace(":", ".").rpartition(".")[2] for path in unit_functions}
        self._modules = Modules(tree.files)
        self._impact = Impact()
        self._callers: dict[Definition, str] = {}
        """The definitions of the application that have changed or may call changed code, each with an edit."""
        self._sources: list[Definition] = []
        """The other definitions that may pass instances of models to changed code."""

    def run(self) -> Impact:
        queue = deque(step for file in self._tree.changed if not files.is_inert(file) for step in self._edits_in(file))
        seen = set()
        while queue:
            step = queue.popleft()
            if step.state not in seen:
                seen.add(step.state)
                self._note_effect_on_data(step)
                is_test_code = self._is_test_code(step.definition.file)
                queue += self._follow_test_code(step) if is_test_code else self._follow(step)
        if self._callers:
            sources = self._sources + self._preparing_requests()
            self._impact.callees = callees_of(self._callers, sources, self._references)
        return self._impact

    @cached_property
    def _references(self) -> References:
        templates = filter(files.is_template, self._tree.files)
        found = {file: [template(file, self._tree.read(file).decode(errors="replace"))] for file in templates}
        found |= {file: self._definitions(file, module) for file, module in self._parsed.items()}
        in_requests = {file: each for file, each in sorted(found.items()) if not conventions.is_migration(each)}
        return References(in_requests, self._modules)

    @cached_property
    def _parsed(self) -> dict[str, ast.Module]:
        modules = {}
        for file in self._tree.files:
            if file.endswith(".py"):
                with contextlib.suppress(SyntaxError):
                    modules[file] = parse(self._tree.read(file))
        return modules

    @cached_property
    def _models(self) -> set[str]:
        return models_in(self._parsed.values())

    def _definitions(self, file: str, module: ast.Module) -> list[Definition]:
        return definitions_in(file, module, self._modules, self._models)

    def _edits_in(self, file: str) -> list[_Step]:
        if files.is_template(file):
            definition = template(file)
            return [_Step(definition, definition)]
        old = self._tree.read_old(file)
        new = self._tree.read(file)
        is_other_language = not file.endswith(".py")
        if is_other_language and (is_migration_file(file) or files.may_define_schema((old + new).decode("latin-1"))):
            self._note_schema_edit(file)
        if files.is_set_up(file):
            if files.set_up_in(file, old) == files.set_up_in(file, new):
                return []
        elif file.endswith(".py"):
            with contextlib.suppress(SyntaxError):
                return self._edits_in_module(file, *(self._definitions(file, parse(each)) for each in (old, new)))
        elif not self._tree.is_directory(file):  # a submodule is a dependency
            self._impact.files.add(file)
            return []
        self._affect_all(f"{file}:{files.first_difference(old, new)} has changed, and any code may depend on that")
        return []

    def _edits_in_module(self, file: str, old: Sequence[Definition], new: Sequence[Definition]) -> list[_Step]:
        if not differing(new, old) and not differing(old, new):
            return []
        if conventions.is_migration([*old, *new]):
            return self._edits_in_migration([*new, *old])
        current = differing(self._references.definitions[file], old) if new else []
        former = differing(old, new)
        if not self._is_test_code(file):
            self._impact.functions |= _changed_functions(current, former)
            self._impact.added |= _places_in(current) - _places_in(old)
        return [*(_Step(each, each) for each in current), *(_Step(each, each, is_former=True) for each in former)]

    def _edits_in_migration(self, definitions: Sequence[Definition]) -> list[_Step]:
        migration = Definition(definitions[0].file, DefinitionKind.STATEMENT, definitions[-1].node)
        words = conventions.words_of_migration(definitions)
        self._note_schema_edit(migration.file)
        self._impact.tables |= dict.fromkeys(words, migration.file)
        models = [
            model
            for model in self._references.of_kind(DefinitionKind.MODEL)
            if conventions.is_named_in_migration(model, self._references.members_of(model), words)
        ]
        # `RunPython`, `RunSQL`, `op.execute` and `op.drop_index` need not name their tables, unlike other operations.
        if any(name.startswith(("Run", "exec", "drop_index")) for each in definitions for name in each.names):
            self._affect_all(f"{migration.location} has changed, and is a migration that may change any table")
        return [_Step(model, migration, migration) for model in models]

    def _note_effect_on_data(self, step: _Step) -> None:
        definition = step.definition
        is_in_model = definition.kind in (DefinitionKind.MODEL, DefinitionKind.FIELD)
        # A field that was changed or removed has a former version. What only follows from a new one is no alteration.
        follows_from_code = not (step.used is None or step.is_through_data or step.uses(DefinitionKind.STATEMENT))
        self._impact.alters_models |= is_in_model and (step.is_former or follows_from_code)

        if step.is_through_data:
            return  # the first model on the way has counted
        if is_in_model:  # a method such as `save` affects its model, but not its table
            may_change_schema = not step.uses(DefinitionKind.METHOD)
        else:  # a statement may be built from a constant, but does not change because its function calls edited code
            is_edited = step.used is None or step.edit.kind is DefinitionKind.VARIABLE
            may_change_schema = is_edited and files.may_define_schema(ast.unparse(definition.node))
        if may_change_schema:
            self._note_schema_edit(str(step.edit))

    def _note_schema_edit(self, edit: str) -> None:
        self._impact.schema_edit = self._impact.schema_edit or edit

    def _follow(self, step: _Step) -> list[_Step]:
        """Take note of an affected definition of the application, and return the steps to what that affects."""
        definition = step.definition
        if definition.kind is DefinitionKind.TEMPLATE:
            self._impact.templates.setdefault(definition.file, str(step.edit))
        elif definition.kind in _MARKED and not step.is_former:
            self._impact.code.setdefault(definition, str(step.edit))
            if not step.is_through_data:
                self._impact.callers.add(definition)
        self._note_calls(step)
        match definition.kind:
            case DefinitionKind.FUNCTION | DefinitionKind.CLASS:
                return step.to(self._callers_of(step))
            case DefinitionKind.MODEL | DefinitionKind.METHOD | DefinitionKind.FIELD:
                return step.to(self._users_of_model(step))
            case DefinitionKind.VARIABLE | DefinitionKind.IMPORT:
                return step.to(self._readers_of(step))
            case DefinitionKind.STATEMENT:
                return step.to(self._targets_of(step))
            case DefinitionKind.TEMPLATE | DefinitionKind.ROUTE:
                return step.to(self._references.users_of(definition))

    def _note_calls(self, step: _Step) -> None:
        """Keep a definition for the search of callees, as a caller or as a source of instances."""
        definition = step.definition
        if step.is_through_data or definition.kind in _DATA:
            # An edited hook or mixin gets its instances from the users of its model. A field or a migration gets none.
            if step.edit.kind not in (*_DATA, DefinitionKind.STATEMENT):
                self._sources.append(definition)
            return
        self._callers.setdefault(definition, str(step.edit))
        if step.is_former:  # its imports may be gone, so only the names are left of what it has used
            namesakes = [each for each in self._references.named(definition.name) if each.file == definition.file]
            removed = definition.names.difference(*(each.names for each in namesakes))
            self._sources += self._named(removed, DefinitionKind.MODEL)
            for callee in self._named(removed, DefinitionKind.FUNCTION, DefinitionKind.CLASS, DefinitionKind.VARIABLE):
                self._callers.setdefault(callee, str(step.edit))

    def _preparing_requests(self) -> list[Definition]:
        """Return what may give an instance to any request: settings, hooks, what is registered on import, and users."""
        references = self._references
        found = []
        for file, definitions in references.definitions.items():
            if self._is_test_code(file):
                continue
            for each in definitions:
                match each.kind:
                    case DefinitionKind.VARIABLE if module_of(file) in self._settings_modules:
                        found.append(each)
                    case DefinitionKind.FUNCTION if conventions.is_hook(each, references):
                        found.append(each)
                    case DefinitionKind.MODEL if conventions.is_user_model(each):
                        found.append(each)
                    case DefinitionKind.STATEMENT:
                        found += conventions.hooks_in(each, references)
        return found

    def _callers_of(self, step: _Step) -> list[Definition]:
        definition = step.definition
        users = self._references.users_of(definition)
        is_view = conventions.is_view(definition, users)
        if not is_view:  # `redirect("checkout")` does not call that view
            users += self._references.with_string(definition.name)
        if is_view or conventions.is_task(definition) or definition.name in self._unit_functions:
            if definition.kind is DefinitionKind.CLASS:
                self._impact.views.add(definition)
            return users
        if names := conventions.names_in_templates(definition):
            return users + self._templates_with(names)
        decorators = conventions.registering_decorators(definition)
        decorators = [each for each in decorators if not conventions.only_wraps(each, definition, self._references)]
        for decorator in decorators:
            senders = self._senders_in(decorator)
            if not senders:
                self._escape(step, f"may be registered by @{last_name(decorator)}")
            users += senders
        if not (decorators or step.is_former or users):
            self._escape(step, "has callers that the source does not show")
        return users

    def _users_of_model(self, step: _Step) -> list[Definition]:
        """Return what is affected by a model, or by one of its members."""
        definition = step.definition
        references = self._references
        users = references.users_of(definition)
        if definition.kind is DefinitionKind.MODEL:
            names = conventions.reverse_names(definition, references.members_of(definition))
            return users + references.with_attribute({definition.name, *names})
        model = references.owners_of(definition)
        if definition.kind is DefinitionKind.FIELD:
            return users if step.uses(DefinitionKind.MODEL) else model
        return model if conventions.is_model_hook(definition) else users

    def _readers_of(self, step: _Step) -> list[Definition]:
        definition = step.definition
        users = self._references.users_of(definition)
        if step.used and conventions.routes_to(definition, step.used):
            return []  # the view has its own marks
        is_logger = "getLogger" in definition.names  # many modules have one that they never use
        is_unread = all(user.name == definition.name for user in users) and not is_logger
        if module_of(definition.file) in self._settings_modules:
            self._escape(step, "is a setting")
        elif definition.kind is DefinitionKind.VARIABLE and is_unread:
            if step.is_former:  # it may have been `index = Index("one_email", Member.email, unique=True)`
                return users + self._named(definition.names, DefinitionKind.MODEL)
            self._escape(step, "has readers that the source does not show")
        return users

    def _targets_of(self, step: _Step) -> list[Definition]:
        """Return the views or the models to which a statement that runs on import applies."""
        statement = step.definition
        if names := conventions.names_in_templates(statement):
            return self._templates_with(names)
        if not conventions.is_view_registration(statement):
            targets = self._senders_in(statement.node)
        elif step.is_former:
            return []
        else:
            models = [] if step.used else [DefinitionKind.MODEL]
            targets = self._named(statement.names, DefinitionKind.FUNCTION, DefinitionKind.CLASS, *models)
        if not targets:
            self._escape(step, "runs on import")
        return targets

    def _follow_test_code(self, step: _Step) -> list[_Step]:
        """Like ``_follow``. This code needs no marks, since pytest tells which of it a test uses."""
        definition = step.definition
        is_from_application = step.used is not None and not self._is_test_code(step.used.file)
        if step.used is not None and not (step.is_through_data or self._is_test_code(step.edit.file)):
            self._sources.append(definition)
        if is_from_application and (step.is_through_data or step.uses(DefinitionKind.METHOD)):
            return []
        users = self._references.users_of(definition)
        edit = str(step.edit)
        is_test = definition.name.lower().startswith("test")
        if definition.owner and is_test:
            self._impact.tests.setdefault(f"{definition.owner}.{definition.name}", edit)
        elif definition.owner:  # a member of a model that only the tests have
            users += [each for each in self._references.definitions[definition.file] if each.name == definition.owner]
        elif conventions.is_fixture(definition):
            self._impact.fixtures.setdefault(definition.name, edit)
        elif definition.kind is DefinitionKind.CLASS or (definition.kind is DefinitionKind.FUNCTION and is_test):
            self._impact.tests.setdefault(str(definition), edit)
        elif decorators := conventions.registering_decorators(definition):
            self._escape(step, f"may be registered by @{last_name(decorators[0])}")
        elif not definition.name:
            self._escape(step, "runs on import")
        elif not users and definition.kind is not DefinitionKind.IMPORT:
            self._escape(step, "may be used by pytest")
        return step.to(users)

    def _templates_with(self, names: set[str]) -> list[Definition]:
        return [each for each in self._references.with_attribute(names) if each.kind is DefinitionKind.TEMPLATE]

    def _senders_in(self, subscription: ast.AST) -> list[Definition]:
        return list(filter(conventions.is_sender, self._named(conventions.senders_of(subscription), *DefinitionKind)))

    def _named(self, names: set[str], *kinds: DefinitionKind) -> list[Definition]:
        return [each for name in sorted(names) for each in self._references.named(name) if each.kind in kinds]

    @cached_property
    def _settings_modules(self) -> set[Module]:
        return conventions.settings_modules(self._references, self._modules)

    def _escape(self, step: _Step, how: str) -> None:
        """Give up on following an edit. That affects all requests, or the tests of a file that nothing imports."""
        if step.is_through_data:
            return
        file = step.definition.file
        link = "" if step.definition is step.edit else f"can be reached from {_described(step.definition)}, which "
        reason = f"{_described(step.edit)} has changed, and {link}{how}"
        if self._is_test_file(file) and module_of(file) not in self._references.imported:
            self._impact.tests.setdefault(file, str(step.edit))
        elif self._may_run_unseen(file):
            self._affect_all(reason)
        else:
            self._impact.reasons_on_import.setdefault(file, reason)

    def _may_run_unseen(self, file: str) -> bool:
        """Return whether a module can matter without being in ``sys.modules``, as with ``from_pyfile("config.py")``."""
        is_deleted = not (self._tree.root / file).exists()
        return is_deleted or self._is_test_code(file) or bool(self._references.naming_file(file))

    def _affect_all(self, reason: str) -> None:
        self._impact.reason_for_all = self._impact.reason_for_all or reason

    def _is_test_file(self, file: str) -> bool:
        """Return whether this is a test file. ``test_settings.py`` has the name of one, but no tests."""
        if not files.matches(file, self._test_patterns):
            return False
        return b"def test" in (self._tree.read(file) or self._tree.read_old(file))

    def _is_test_code(self, file: str) -> bool:
        return files.matches(file, ["conftest.py"]) or self._is_test_file(file)


def _changed_functions(current: Sequence[Definition], former: Sequence[Definition]) -> set[str]:
    before = {(place, ast.dump(node)) for each in former for place, node in each.functions()}
    return {place for each in current for place, node in each.functions() if (place, ast.dump(node)) not in before}


def _places_in(definitions: Sequence[Definition]) -> set[str]:
    classes = {str(each) for each in definitions if each.kind is DefinitionKind.CLASS}
    return classes | {place for each in definitions for place, _ in each.functions()}


def _described(definition: Definition) -> str:
    return f"{definition.location} ({definition.name})" if definition.name else definition.location
