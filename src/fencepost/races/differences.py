"""Finds the one difference between a failing execution and the serial orders."""

from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace

from fencepost.base.text import listed
from fencepost.findings.diagnostics import Difference
from fencepost.races.normalization import NAMED, MaskedRow, State, describe_place
from fencepost.races.observations import RAISED, Observation
from fencepost.races.oracle import SerialOracle
from fencepost.races.times import Mismatch
from fencepost.schedules.executions import ACTOR_NAMES


def difference_of(observation: Observation, oracle: SerialOracle, refused: Collection[int]) -> Difference:
    """Compare with the serial orders of the actors that were not refused. Show identifiers only if they matter."""
    actors = [actor for actor in observation.results if actor not in refused]
    absent = f" without {listed([ACTOR_NAMES[actor] for actor in refused])}" if refused else ""
    if mismatch := next(oracle.mismatches(observation, actors), None):
        return _in_times(mismatch, f"a serial order{absent} gives")
    observations = [observation, *oracle.references(actors)]
    actual, *expected = [oracle.normalizer.state(each, actors, names_identifiers=False) for each in observations]
    if actual in expected:
        actual, *expected = [oracle.normalizer.state(each, actors) for each in observations]
    same_results = [state for state in expected if state.results == actual.results]
    if not same_results:
        return _with_short_names(_in_results(actual, expected, f"a serial order{absent} gives"))
    condition = "" if len(same_results) == len(expected) else " with these results"
    return _with_short_names(_in_rows(actual, same_results, f"a serial order{absent}{condition} leaves"))


def describe_cells(cells: Sequence[tuple[str, str]]) -> str:
    """Describe a result by some of its leaves."""
    match cells:
        case [("", text)]:
            return text or "''"
        case [(path, text)] if path == RAISED:
            return f"raised {text}"
        case _:
            return f"({', '.join(_describe_cell(path, text) for path, text in cells)})"


def _describe_cell(path: str, text: str) -> str:
    is_only_a_position = path.startswith("[") and "." not in path
    return text if is_only_a_position else f"{path.removeprefix('.')}={text}"


def _in_times(mismatch: Mismatch, reference: str) -> Difference:
    terms = [mismatch.actual.min_term, mismatch.expected.min_term]
    digits = 1 if abs(terms[0] - terms[1]) > 1 else 6
    actual, expected = (f"<now{term:+.{digits}f}s>" for term in terms)
    return Difference(f"{describe_place(mismatch.place)} is", actual, reference, (expected,))


def _in_results(actual: State, expected: Sequence[State], reference: str) -> Difference:
    states = [actual, *expected]
    # An identifier is shown even if it is the same in all states, since another result may differ by being equal to it.
    common = {
        actor: {
            cell
            for cell in cells
            if all(cell in state.results[actor] for state in expected) and not NAMED.search(cell[1])
        }
        for actor, cells in actual.results.items()
    }
    differing = [actor for actor in common if any(set(state.results[actor]) != common[actor] for state in states)]

    def describe(state: State) -> str:
        parts = []
        for actor in differing:
            cells = [cell for cell in state.results[actor] if cell not in common[actor] or cell[0].startswith("[")]
            parts.append(f"{ACTOR_NAMES[actor]}: {describe_cells(cells)}")
        return ", ".join(parts)

    return Difference("the results are", describe(actual), reference, _distinct(map(describe, expected)))


def _in_rows(actual: State, expected: Sequence[State], reference: str) -> Difference:
    expected = sorted(expected, key=lambda state: len(_differing_rows(actual, state)))
    table = min(row.table for row in _differing_rows(actual, expected[0]))
    # Another table tells the remaining orders from the actual state, and showing that one, too, would only confuse.
    expected = [state for state in expected if table in {row.table for row in _differing_rows(actual, state)}]
    states = [actual, *expected]
    differing = {row for state in expected for row in _differing_rows(actual, state) if row.table == table}
    removed_somewhere = {row for row in differing if any(row in state.removed for state in states)}

    def describe(state: State) -> str:
        rows = [row for row in state.added.elements() if row in differing]
        rows += [row for row in removed_somewhere if row not in state.removed]
        return ", ".join(_describe_row(row, differing) for row in sorted(rows, key=_without_names)) or "no such row"

    return Difference(f"{table} holds", describe(actual), reference, _distinct(map(describe, expected)))


def _differing_rows(one: State, other: State) -> list[MaskedRow]:
    # Adding a row to one side, and removing it from the other, amounts to the same difference.
    mine = one.added + other.removed
    theirs = other.added + one.removed
    surplus: Counter[MaskedRow] = (mine - theirs) + (theirs - mine)
    return list(surplus.elements())


def _describe_row(row: MaskedRow, differing: Collection[MaskedRow]) -> str:
    """Describe a row by its first column, which is usually its key, and by those in which the rows differ."""
    common = set.intersection(*(set(each.cells) for each in differing)) if len(differing) > 1 else set()
    first, *others = row.cells
    cells = [first, *(cell for cell in others if cell not in common)]
    return f"({', '.join(f'{path}={text}' for path, text in cells)})"


def _without_names(row: MaskedRow) -> str:
    return NAMED.sub("", repr(row))


def _with_short_names(difference: Difference) -> Difference:
    """Number the identifiers within each value, unless the difference then disappears."""

    def numbered(text: str) -> str:
        names = list(dict.fromkeys(NAMED.findall(text)))
        return NAMED.sub(lambda match: f"<new{names.index(match[0]) + 1}>", text)

    actual = numbered(difference.actual)
    expected = _distinct(map(numbered, difference.expected))
    return difference if actual in expected else replace(difference, actual=actual, expected=expected)


def _distinct(texts: Iterable[str]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(texts))
