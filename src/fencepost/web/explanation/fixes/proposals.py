"""Turns the candidates for a fix into the edits that are worth a retest, the most promising one first."""

import ast
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import dropwhile

from fencepost.base.call_sites import CallStack
from fencepost.findings.diagnostics import Location
from fencepost.findings.locations import location_of
from fencepost.web.adapters.orms.variables import Namespace, Variable, Variables
from fencepost.web.data.edits import Remedy, SourceEdit, UniqueConstraint
from fencepost.web.data.findings import Finding, Scenario
from fencepost.web.data.recordings import OrmName
from fencepost.web.data.units import FunctionName
from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.call_sites import application_sites
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.explanation.blame import enclosing_lines
from fencepost.web.explanation.fixes.candidates import Lock, locks_against, parents_sought, steps_without_lock
from fencepost.web.explanation.fixes.functions import Function, abbreviated
from fencepost.web.explanation.fixes.idioms import DjangoIdioms, Idioms, SqlAlchemyIdioms
from fencepost.web.explanation.places import ReadWindow, SoloStep, find_window, is_lock, steps_around
from fencepost.web.scenarios.crashes import HarmfulCrash
from fencepost.web.scenarios.early_starts import EarlyTask, unseen_writes
from fencepost.web.scenarios.races import HarmfulRace
from fencepost.web.triage.failures import FailureCause, failure_of

_IDIOMS: dict[OrmName, type[Idioms]] = {OrmName.DJANGO: DjangoIdioms, OrmName.SQLALCHEMY: SqlAlchemyIdioms}


def for_race(finding: Finding, race: HarmfulRace) -> Iterator[Remedy]:
    failure = failure_of(race.run) if race.harm.is_exception else None
    if failure and failure.cause is FailureCause.DEADLOCK:
        for held, wanted in failure.lock_orders:
            if held.request.stack == wanted.request.stack:
                yield from _sorted_loops(wanted.request.stack)
        return
    window = find_window(race, finding.scenario, race.baseline.parts)
    if window is None:
        return
    yield from ((each,) for each in steps_without_lock(race, window) if isinstance(each, UniqueConstraint))
    yield from locks_for(race, finding.scenario, window)


def locks_for(race: HarmfulRace, scenario: Scenario, window: ReadWindow) -> Iterator[Remedy]:
    """Yield the remedies that take a lock. This takes a few runs, so the testbed must be set."""
    part = race.baseline.parts[window.actor]
    idioms = _idioms(window.place.location, part, window.alone)
    if idioms is None:
        return
    locks = locks_against(race, scenario, window)
    for lock in locks:  # the first stale read may be in a caller, and then no later lock can work
        lines = enclosing_lines(lock.window.read.request.stack, lock.window.act.stack)
        if lines and idioms.function.line_in(lines) is None and (caller := Function.at(lines[0])):
            outer = replace(idioms, function=caller)
            yield from _locks_on(outer, lock.window, _variables(outer, part), lock.table)
    yield from _locks(idioms, window, locks, _variables(idioms, part))


def for_crash(finding: Finding, crash: HarmfulCrash) -> Iterator[Remedy]:
    steps = steps_around(crash)
    idioms = _idioms(finding.diagnostic.location, crash.parts[1], crash.once)
    if idioms and steps:
        yield from _all_or_nothing(idioms, *steps)


def for_early_start(finding: Finding, part: ActorPart, once: RequestRun, task: EarlyTask) -> Iterator[Remedy]:
    if idioms := _idioms(finding.diagnostic.location, part, once):
        yield from _all_or_nothing(
            idioms, SoloStep(task.steps - 1, task.stack), SoloStep.of(unseen_writes(task, once)[-1])
        )


def _idioms(location: Location | None, part: ActorPart, alone: RequestRun) -> Idioms | None:
    """Return those for the function of a finding. A view that has inherited all of its methods has none."""
    sites = (site for action in alone.execution.actions if action.request for site in action.request.stack)
    site = next((each for each in sites if location and location_of(each).is_in_function_of(location)), None)
    function = Function.at(site) if site else None
    return _IDIOMS[part.replayer.recording.orm](function, alone) if function else None


def _all_or_nothing(idioms: Idioms, first: SoloStep, last: SoloStep) -> Iterator[Remedy]:
    earlier = [each for each in idioms.alone.statements if each.began < first.index]
    is_open = last.statement and any(each.committed == last.statement.committed for each in earlier)
    transaction = () if is_open else idioms.transaction(first, last)
    if transaction is not None and first.statement is None:
        yield from ((*transaction, deferral) for deferral in idioms.deferrals(first.stack))
    elif transaction and last.statement:
        yield transaction


def _sorted_loops(lock: CallStack) -> Iterator[Remedy]:
    """Yield the edits that sort the loops in which a lock is taken."""
    for site in application_sites(lock):
        function = Function.at(site)
        if function is None:
            continue
        for node in (each for inner in function.nodes_at(site.line) for each in function.ancestors(inner)):
            loop = getattr(node, "generators", [node])[0]
            if isinstance(loop, ast.For | ast.comprehension):
                splices = function.prepend(loop.iter, "sorted("), function.append(loop.iter, ")")
                yield (function.edit(loop.iter.lineno, f"loop over `sorted({abbreviated(loop.iter)})`", *splices),)


def _variables(idioms: Idioms, part: ActorPart) -> Variables:
    testbed = idioms.alone.testbed
    function = idioms.function
    run = idioms.alone  # it has no variables
    with testbed.ignoring_obstacle([part]):
        run = testbed.run(replace(part, watched=FunctionName(function.path, function.name)))
    return run.results[0].variables


def _locks(idioms: Idioms, window: ReadWindow, candidates: Sequence[Lock], variables: Variables) -> Iterator[Remedy]:
    """Yield the edits of one function that take each of these locks, with its transaction."""
    read = window.read
    transaction = idioms.transaction(SoloStep.of(read), window.act)
    if transaction is None:
        return
    if transaction and is_lock(read) and not read.has_found_nothing:
        yield _holding_lock(idioms, transaction, window)
    updated = {region.name for each in window.alone.statements for region in each.effects.updates}
    remedies = [remedy for lock in candidates for remedy in _locks_on(idioms, lock.window, variables, lock.table)]
    yield from remedies

    # A request may check its own invoice, and then look for the highest number of that company. That takes both locks.
    for later in window.alone.statements:
        if read.began < later.began < window.act.index and not later.effects.writes:
            narrower = replace(window, read=later)
            locks = [
                each for table in parents_sought(narrower) for each in _locks_on(idioms, narrower, variables, table)
            ]
            if remedies and locks and later.effects.tables & updated:
                yield remedies[0] + locks[0]


def _holding_lock(idioms: Idioms, transaction: Remedy, window: ReadWindow) -> Remedy:
    """Return a transaction that keeps the lock of a read for longer. A loop may have released it after each round."""
    *others, last = transaction
    tables = [region.name for region in window.read.effects.locks]
    if not tables or not isinstance(last, SourceEdit):
        return transaction
    nodes = idioms.function.names_at(idioms.function.line_in(window.read.request.stack))
    return (*others, idioms.with_order(last, nodes, window, min(tables)))


def _locks_on(idioms: Idioms, window: ReadWindow, variables: Variables, table: str) -> Iterator[Remedy]:
    """Yield the ways to hold a lock on a row of one table throughout the window."""
    transaction = idioms.transaction(SoloStep.of(window.read), window.act)
    if transaction is None:
        return
    yield from _locking_reads(idioms, window, variables, table)
    for lock in _instance_locks(idioms, window, variables, table, reloads=table in window.read.effects.tables):
        yield (*transaction, idioms.with_fallback(lock))


def _locking_reads(idioms: Idioms, window: ReadWindow, variables: Variables, table: str) -> Iterator[Remedy]:
    """Yield the ways to make the stale read lock, or the last read of a parent, if the function itself makes it."""
    function = idioms.function
    earlier = [each for each in window.alone.statements if each.began <= window.read.began]
    read = next((each for each in reversed(earlier) if table in each.effects.tables), None)
    if read is None or read.effects.writes or is_lock(read) or read.has_found_nothing:
        return
    line = function.line_in(application_sites(read.request.stack)[:1])
    transaction = idioms.transaction(SoloStep.of(read), window.act)
    if line is not None and transaction is not None:
        scope = variables.get(line, Namespace([], {}))
        for node in function.nodes_at(line):
            if edit := idioms.locking_read(node, read, scope):
                lock = idioms.with_order(edit, [node], replace(window, read=read), table)
                yield (*transaction, idioms.with_fallback(lock))


def _instance_locks(
    idioms: Idioms, window: ReadWindow, variables: Variables, table: str, *, reloads: bool
) -> Iterator[SourceEdit]:
    """Yield a lock for each variable with a row of the table, at the first statement of the window that has it."""
    function = idioms.function
    reading = function.statement_at(function.line_in(window.read.request.stack))
    acting = function.statement_at(function.line_in(window.act.stack))
    statements = {each: variables[line] for line in reversed(list(variables)) if (each := function.statement_at(line))}
    order = dict.fromkeys(filter(None, map(function.statement_at, variables)))
    seen: set[str] = set()
    for statement in dropwhile(lambda each: reading not in (None, each), order):
        replaced = _targets(statement) if statement is reading else ()
        for variable in statements[statement].instances:
            is_replaced = any(f"{variable.name}.".startswith(f"{target}.") for target in replaced)
            if variable.table == table and variable.name not in seen and not is_replaced:
                seen.add(variable.name)
                lock = _instance_lock(idioms, statement, variable, reloads=reloads)
                yield idioms.with_order(lock, [statement], window, table)
        if statement is acting or not reloads:  # after the read, only a reload can help
            return


def _instance_lock(idioms: Idioms, statement: ast.stmt, variable: Variable, *, reloads: bool) -> SourceEdit:
    function = idioms.function
    lines, imports = idioms.lock(variable, reloads=reloads)
    code = "; ".join(lines)
    if variable.is_optional or function.may_be_none(variable.name):
        lines = [f"if {variable.name}:", *(f"    {line}" for line in lines)]
        code = f"{lines[0]} {code}"
    splice = function.insert_before(statement, *lines)
    caveats = (f"reloading `{variable.name}` discards any unsaved changes that it has",) if reloads else ()
    return function.edit(statement.lineno, f"insert `{code}` above this line", *imports, splice, caveats=caveats)


def _targets(statement: ast.stmt) -> Sequence[str]:
    return [ast.unparse(each) for each in statement.targets] if isinstance(statement, ast.Assign) else []
