"""How each ORM spells a transaction, a lock, and an effect that waits for the commit."""

import ast
import re
from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import takewhile

from fencepost.base.call_sites import CallSite, CallStack
from fencepost.races.statements import Statement
from fencepost.storage.sql.effects import ControlVerb
from fencepost.web.adapters.orms.variables import Namespace, Variable
from fencepost.web.data.edits import Remedy, SourceEdit, Splice, advice_on_order
from fencepost.web.execution.call_sites import application_sites
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.explanation.fixes.functions import Function, abbreviated, call_of, spans
from fencepost.web.explanation.places import ReadWindow, SoloStep
from fencepost.web.replay.messages import Effect

_JOIN = re.compile(r"\bJOIN\b")
_ATOMIC = re.compile(r"(\w+\.)*atomic(\(.*\))?")
_ROLLBACK = "check what the function does to files and other services, which a rollback will not undo"
_ON_COMMIT_IN_TESTS = (
    "a test that runs in a transaction needs `captureOnCommitCallbacks(execute=True)` to see that call"
)


@dataclass(frozen=True)
class Idioms(ABC):
    """The edits of one function in the terms of an ORM."""

    function: Function
    alone: RequestRun
    """The request by itself."""

    @abstractmethod
    def transaction(self, first: SoloStep, last: SoloStep) -> Remedy | None:
        """Return the edits that put two steps into one transaction, or None if the function cannot do that."""

    @abstractmethod
    def locking_read(self, node: ast.expr, read: Statement, scope: Namespace) -> SourceEdit | None:
        """Return the edit that makes a read lock its rows, if this expression looks like its query."""

    @abstractmethod
    def lock(self, variable: Variable, *, reloads: bool) -> tuple[list[str], list[Splice]]:
        """Return the statements that lock the row of an instance, and their imports."""

    @abstractmethod
    def deferrals(self, effect: CallStack) -> Iterator[SourceEdit]:
        """Yield the ways to make an effect happen after the commit."""

    @abstractmethod
    def milder(self, code: str) -> str:
        """Return code with ``FOR NO KEY UPDATE`` in place of ``FOR UPDATE``."""

    def with_fallback(self, lock: SourceEdit) -> SourceEdit:
        """Return a lock with its ``milder`` form, which neither blocks nor awaits an insert that refers to the row."""
        splices = tuple(each._replace(text=self.milder(each.text)) for each in lock.splices)
        caveats = (*lock.caveats, "only PostgreSQL has this mode of a lock")
        milder = replace(lock, instruction=self.milder(lock.instruction), splices=splices, caveats=caveats)
        return replace(lock, milder=milder)

    def with_order(self, edit: SourceEdit, nodes: Sequence[ast.AST], window: ReadWindow, table: str) -> SourceEdit:
        """Return the edit for a lock at one of these nodes, and mark it if a loop repeats that within one transaction.

        A trial cannot show that if its test has one item::

            shelves = [Shelf.objects.select_for_update().get(pk=key) for key in keys]  # [1, 2] against [2, 1]
        """
        function = self.function
        read = window.read
        commit = next((each.request.stack for each in self.alone.statements if each.ended == read.committed), ())
        gets_transaction = bool(self.transaction(SoloStep.of(read), window.act))
        is_repeated = _outlasts_round(function, nodes, () if gets_transaction else commit)
        sites = reversed(application_sites(read.request.stack))
        for site in takewhile(lambda site: function.line_in((site,)) is None, sites):
            if caller := Function.at(site):
                is_repeated |= _outlasts_round(caller, caller.names_at(site.line), commit)
        if not is_repeated:
            return edit
        return replace(edit, locks_in_turn=table, caveats=(*edit.caveats, advice_on_order(table)))

    def _loops_with_effects(self) -> Iterator[ast.stmt | ast.expr]:
        """Yield the function's loops that send mails, enqueue tasks or call services, and its calls of such loops.

        If the last iteration fails, one transaction would forget the effects of all the others, so that the next run
        repeats them. A retest does not show that if the test has one row.
        """
        for action in self.alone.execution.actions:
            effect = action.response.details if action.response else None
            if not isinstance(effect, Effect):
                continue
            line = self.function.line_in(effect.stack)
            if line is None:
                continue
            yield from self.function.loops_around(line)
            sites = application_sites(effect.stack)
            callees = takewhile(lambda site: self.function.line_in((site,)) is None, sites)
            statement = self.function.statement_at(line)
            if statement and any(map(_is_in_loop, callees)):
                yield statement


class DjangoIdioms(Idioms):
    def transaction(self, first: SoloStep, last: SoloStep) -> Remedy | None:
        function = self.function
        node = function.node
        lines = [function.line_in(step.stack) or node.lineno for step in (first, last)]
        blocks = [each for each in ast.walk(node) if isinstance(each, ast.With) and all(spans(each, n) for n in lines)]
        managers = [*node.decorator_list, *(item.context_expr for block in blocks for item in block.items)]
        if any(_ATOMIC.fullmatch(ast.unparse(each)) for each in managers):
            return ()
        is_generator = any(isinstance(each, ast.Yield | ast.YieldFrom) for each in ast.walk(node))
        if is_generator or isinstance(node, ast.AsyncFunctionDef):  # the body would run after the commit
            return None
        if any(self._loops_with_effects()):
            return None
        name, imports = function.imported("django.db", "transaction")
        instruction = f"put `@{name}.atomic` directly above `def {node.name}`"
        decorator = function.insert_before(node, f"@{name}.atomic")
        return (function.edit(node.lineno, instruction, *imports, decorator, caveats=(_ROLLBACK,)),)

    def locking_read(self, node: ast.expr, read: Statement, scope: Namespace) -> SourceEdit | None:
        if self._has_own_database(node):
            return None
        # PostgreSQL cannot lock the nullable side of a join.
        lock = '.select_for_update(of=["self"])' if _JOIN.search(read.request.text) else ".select_for_update()"
        match node:
            case ast.Call(func=ast.Name(id="get_object_or_404" | "get_list_or_404"), args=[query, *_]):
                return self.function.extend(query, _default_manager(query, scope) + lock)
            case ast.Call(func=ast.Attribute(attr="get"), args=[ast.Constant(), *_]):  # that of a dictionary
                return None
            case ast.Call(func=ast.Attribute(query, "get" | "get_or_create" | "first" | "last" | "latest" | "exists")):
                return self.function.extend(query, lock)
        match next(self.function.ancestors(node)):
            case ast.For(iter=query) | ast.comprehension(iter=query) | ast.Call(func=ast.Name("list"), args=[query]):
                if query is node and not isinstance(node, ast.Subscript):
                    return self.function.extend(node, lock)
        return None

    def lock(self, variable: Variable, *, reloads: bool) -> tuple[list[str], list[Splice]]:
        query = f"{variable.source}.select_for_update()"
        if reloads and variable.refreshes_from_query:
            return [f"{variable.name}.refresh_from_db(from_queryset={query})"], []
        lines = [f"{query}.get(pk={variable.key})"]
        if reloads:
            lines.append(f"{variable.name}.refresh_from_db()")
        return lines, []

    def milder(self, code: str) -> str:
        return code.replace("select_for_update(", "select_for_update(no_key=True, ").replace(", )", ")")

    def deferrals(self, effect: CallStack) -> Iterator[SourceEdit]:
        """Defer a call that makes no write. Unlike a lambda, ``partial`` evaluates the arguments at once."""
        writing = {site for each in self.alone.statements if each.effects.writes for site in each.request.stack}
        for site in reversed(application_sites(effect)):
            function = None if site in writing else Function.at(site)
            call = call_of(function.statement_at(site.line)) if function else None
            if function is None or call is None:
                continue
            transaction, imports = function.imported("django.db", "transaction")
            partial, more_imports = function.imported("functools", "partial")
            callee = abbreviated(call.func)
            opening = f"{transaction}.on_commit({partial}("
            parenthesis = function.end(call.func)
            arguments = [*call.args, *(each.value for each in call.keywords)]
            comma = ", " if arguments else ""
            is_wrapped = all(each.lineno != call.func.end_lineno for each in arguments)
            yield function.edit(
                call.lineno,
                f"replace `{abbreviated(call)}` with `{opening}{callee}{comma and ', ...'}))`",
                *imports,
                *more_imports,
                function.prepend(call, opening),
                Splice(parenthesis, parenthesis + 1, comma.rstrip() if is_wrapped else comma),
                function.append(call, ")"),
                caveats=(_ON_COMMIT_IN_TESTS,),
            )
            return

    def _has_own_database(self, query: ast.expr) -> bool:
        """Return whether a query has ``using(...)`` without a transaction there. In tests, a replica is a mirror."""
        source = ast.unparse(self.function.node)
        for node in ast.walk(query):
            match node:
                case ast.Call(func=ast.Attribute(attr="using"), args=[alias]):
                    name = ast.unparse(alias)
                    return name != "'default'" and not re.search(rf"atomic\((using=)?{re.escape(name)}[,)]", source)
        return False


class SqlAlchemyIdioms(Idioms):
    def transaction(self, first: SoloStep, last: SoloStep) -> Remedy | None:
        """Turn the commits between two steps into flushes, if each path from them leads to the final commit."""
        function = self.function
        final = next(iter(self._commits(last.index)), None)
        edits = []
        for statement in dict.fromkeys(self._commits(first.index, last.index)):
            call = call_of(statement)
            if not (statement and call and final and function.always_reaches(statement, final)):
                return None
            if not isinstance(call.func, ast.Attribute) or call.func.attr != "commit":
                return None
            if self._extends_over_loop(statement, final):
                return None
            end = function.end(call.func)
            flush = Splice(end - len("commit"), end, "flush")
            edits.append(function.edit(call.lineno, "replace `commit()` with `flush()`", flush, caveats=(_ROLLBACK,)))
        return tuple(edits)

    def locking_read(self, node: ast.expr, read: Statement, scope: Namespace) -> SourceEdit | None:  # noqa: ARG002 - Django's
        """Add ``populate_existing``, too. An instance that the session has loaded before would keep its values."""
        function = self.function
        if self._commits_in_loop_after(read):
            return None
        model = _model_in(node) if _JOIN.search(read.request.text) else ""
        lock = f".with_for_update(of={model})" if model else ".with_for_update()"
        match node:
            case ast.Call(func=ast.Attribute(attr="execute" | "exec" | "scalar" | "scalars"), args=[query, *_]):
                return function.extend(query, f"{lock}.execution_options(populate_existing=True)")
            case ast.Call(func=ast.Attribute(attr="get" | "get_one"), args=[ast.Name() | ast.Attribute(), key]):
                option = f'{{"of": {model}}}' if model else "True"
                given = {each.arg for each in node.keywords}
                if "with_for_update" in given:
                    return None
                options = f"with_for_update={option}"
                if "populate_existing" not in given:
                    options += ", populate_existing=True"
                instruction = f"pass `{options}` to `{abbreviated(node)}`"
                return function.edit(node.lineno, instruction, function.append(key, f", {options}"))
            case ast.Call(func=ast.Attribute(query, method)) if "query" in abbreviated(query):
                if method.partition("_or_")[0] in ("get", "first", "one", "all", "scalar"):
                    return function.extend(query, f"{lock}.populate_existing()")
        return None

    def lock(self, variable: Variable, *, reloads: bool) -> tuple[list[str], list[Splice]]:
        session = variable.source
        imports: list[Splice] = []
        if not session:
            module, prefix = ("sqlalchemy.ext.asyncio", "async_") if variable.is_async else ("sqlalchemy.orm", "")
            finder, imports = self.function.imported(module, f"{prefix}object_session")
            session = f"{finder}({variable.name})"
        options = f'["{variable.key}"], with_for_update=True'
        if reloads:  # the model may load its relationships with outer joins
            options = f'with_for_update={{"of": {variable.model}}}'
        return [f"{'await ' if variable.is_async else ''}{session}.refresh({variable.name}, {options})"], imports

    def milder(self, code: str) -> str:
        code = code.replace(".with_for_update(", ".with_for_update(key_share=True, ").replace(", )", ")")
        code = code.replace("with_for_update={", 'with_for_update={"key_share": True, ')
        return code.replace("with_for_update=True", 'with_for_update={"key_share": True}')

    def deferrals(self, effect: CallStack) -> Iterator[SourceEdit]:
        function = self.function
        statement = function.statement_at(function.line_in(effect))
        call = call_of(statement)
        final = next(filter(None, reversed(self._commits(0))), None)
        if not (statement and call and final):
            return
        if final in function.block_of(statement) and function.always_reaches(statement, final):
            instruction = f"move `{abbreviated(call)}` below the commit in line {final.lineno}"
            yield function.edit(statement.lineno, instruction, *function.move_after(statement, final))

    def _extends_over_loop(self, commit: ast.stmt, final: ast.stmt) -> bool:
        """Return whether leaving a commit to the final one would put a whole loop with effects into the transaction."""
        for loop in self._loops_with_effects():
            if commit.lineno <= (loop.end_lineno or loop.lineno) < final.lineno:
                return True
        return False

    def _commits_in_loop_after(self, read: Statement) -> bool:
        """Return whether a later loop commits. Its first iteration would release the locks on all rows of the read."""
        function = self.function
        own_loops = function.loops_around(function.line_in(read.request.stack) or 0)
        # Only the first commit ends the transaction of the read.
        commit = next(iter(self._commits(read.began)), None)
        return commit is not None and any(loop not in own_loops for loop in function.loops_around(commit.lineno))

    def _commits(self, start: int, end: float = float("inf")) -> list[ast.stmt | None]:
        """Return the statement of the function that leads to each commit between two times, where it has one."""
        between = [each for each in self.alone.statements if start <= each.began < end]
        stacks = [each.request.stack for each in between if each.effects.has(ControlVerb.COMMIT)]
        return [self.function.statement_at(self.function.line_in(stack)) for stack in stacks]


def _outlasts_round(function: Function, nodes: Sequence[ast.AST], commit: CallStack) -> bool:
    """Return whether a loop around a node does not include the commit, so that the locks of its rounds add up."""
    line = function.line_in(commit)
    loops = [loop for node in nodes for loop in function.loops_repeating(node)]
    return any(line is None or not spans(loop, line) for loop in loops)


def _is_in_loop(site: CallSite) -> bool:
    function = Function.at(site)
    return function is not None and bool(function.loops_around(site.line))


def _default_manager(query: ast.expr, scope: Namespace) -> str:
    """Return what ``get_object_or_404`` appends to its first argument: a manager for a model, and else nothing."""
    if name := scope.default_managers.get(ast.unparse(query)):
        return f".{name}"
    last = abbreviated(query).rpartition(".")[2]
    looks_like_model = last == "model" or (last[:1].isupper() and not last.isupper())  # `self.model`, `app.models.Card`
    return "._default_manager" if looks_like_model else ""


def _model_in(query: ast.expr) -> str:
    for node in ast.walk(query):
        match node:
            case ast.Call(func=ast.Name("select") | ast.Attribute(attr="select" | "query"), args=[model, *_]):
                return ast.unparse(model)
            case ast.Call(func=ast.Attribute(attr="get" | "get_one"), args=[model, _]) | ast.Attribute(model, "query"):
                return ast.unparse(model)
    return ""
