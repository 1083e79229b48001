"""Each program of the corpus is loaded once, and its checks do what its header says. ``headers`` has the format."""

import re
import shutil
from dataclasses import replace

import pytest

from fencepost.findings.kinds import Kind
from fencepost.gate.reproducer.standalone import standalone
from fencepost.gate.runner import Runner, RunSettings, Status
from tests.corpus import CORPUS
from tests.corpus.headers import ALL_OTHERS, BLOCK, TEXT_FIELDS, header_of
from tests.gate.techniques.support import ROOT, run_program

PROGRAMS = sorted(path for target in ("calls", "locks", "queues", "workers") for path in (CORPUS / target).glob("*.py"))
NEED_STRACE = ("power_cut", "syscalls")
USES_FENCEPOST = re.compile(r'(from|import) fencepost|(?<!")\bfencepost\.')


def name_of(program):
    return f"{program.parent.name}/{program.stem}"


def test_each_program_expects_something():
    assert [name_of(program) for program in PROGRAMS if not header_of(program).expectations] == []


@pytest.mark.slow
@pytest.mark.parametrize("program", PROGRAMS, ids=name_of)
def test_program(program, tmp_path):
    header = header_of(program)
    if not shutil.which("strace") and any(name.startswith(NEED_STRACE) for name in header.expectations):
        pytest.skip("strace is not installed")

    with Runner(program, RunSettings(effort=header.search_effort)) as runner:
        if runner.guarantees:
            assert_searched(header, runner.guarantees)
        for name, expected in header.expectations.items():
            results = {check.name: run(runner, check, expected) for check in checks_for(name, header, runner)}
            print(name, results)  # pytest shows it if the test fails
            assert results, f"the file has no check for {name}"
            if name in results:
                assert_as_expected(expected, results[name], tmp_path)
                assert_stands_alone(results[name].reproducer, program)
            else:
                assert_nothing_found(expected, results)


def checks_for(name, header, runner):
    """Return the checks that a table of the header stands for."""
    if "[" in name:
        return [check for check in (*runner.checks, *runner.ready.extra_checks) if check.name == name][:1]
    others = [check for check in runner.checks if check.name not in header.expectations]
    if name == ALL_OTHERS:
        return [check for check in others if check.technique not in header.expectations]
    return [check for check in others if check.technique == name]


def run(runner, check, expected):
    return runner.run(replace(check, seed=expected.seed, effort=expected.effort, patience_s=expected.patience_s))


def assert_searched(header, table):
    if header.measured:
        assert table.measured == header.measured
    assert table.untried.items() >= header.untried.items()
    assert table.unrepeated == []


def assert_nothing_found(expected, results):
    allowed = {Status[expected.status.upper()]} if expected.status else {Status.PASSED, Status.SKIPPED}
    assert {name: result.message for name, result in results.items() if result.status not in allowed} == {}
    gaps = [gap for result in results.values() for gap in result.gaps]
    assert bool(gaps) == bool(expected.gap), gaps
    assert all(expected.gap in gap for gap in gaps)


def assert_as_expected(expected, result, directory):
    status = expected.status or ("failed" if expected.kind or expected.guarantee else "passed")
    assert result.status.name.lower() == status, result.message
    assert result.stats.tried_anything or result.finding or expected.status
    for key, least in expected.counts.items():
        count = result.stats.by_key()[key]
        assert count >= least if least else count == 0, key
    raced = {" | ".join(map(", ".join, race.workload)) for race in result.explored}
    assert raced >= set(expected.raced)
    assert set(result.disturbed) >= set(expected.disturbed)

    # The reproducer of a worker contains the whole file, whose header has every phrase.
    reproducer = BLOCK.sub("", "\n".join(result.reproducer))
    texts = {"message": [result.message], "output": result.output, "reproducer": [reproducer]}
    if result.finding:
        assert_found(expected, result)
        texts |= texts_of(result.finding)
    if expected.prints or expected.raises:
        process = run_program(directory, standalone(result.reproducer), PYTHONPATH=str(ROOT))
        assert bool(process.stderr) == bool(expected.raises), process.stderr
        texts |= {"prints": [process.stdout], "raises": [process.stderr]}
    assert_said(expected, {field: "\n".join(lines) for field, lines in texts.items()})


def assert_found(expected, result):
    finding = result.finding
    diagnostic = finding.diagnostic
    kind = expected.kind or Kind.BROKEN_GUARANTEE
    assert (diagnostic.kind, diagnostic.guarantee) == (kind, expected.guarantee), result.message
    assert diagnostic.message == result.message
    if expected.trigger:
        assert diagnostic.trigger.name.lower() == expected.trigger
    if expected.function:
        assert diagnostic.location.function.split(".")[-1] == expected.function
    if expected.at:
        assert expected.at in diagnostic.location.source
    if not finding.depends_on_timing:
        assert finding.reproduction.name.lower() == expected.reproduction, finding.reproduction_detail
    assert finding.is_contradicted == expected.inconclusive


def assert_stands_alone(reproducer, program):
    added = set(standalone(reproducer)) - set(program.read_text().splitlines())
    assert list(filter(USES_FENCEPOST.search, added)) == []


def texts_of(finding):
    diagnostic = finding.diagnostic
    actors = {None: "all", **dict(enumerate(diagnostic.actors))}
    return {
        "difference": [str(diagnostic.difference)],
        "timeline": [f"{actors[entry.actor]}: {entry.text}" for entry in diagnostic.timeline],
        "notes": diagnostic.notes,
        "help": [diagnostic.help],
        "clauses": [citation.sentence for citation in finding.clauses],
        "also_broken": finding.also_broken,
        "reproduction_detail": [finding.reproduction_detail],
    }


def assert_said(expected, texts):
    for field in TEXT_FIELDS:
        phrases = getattr(expected, field)
        for phrase in [phrases] if isinstance(phrases, str) else phrases:
            assert phrase in texts.get(field, ""), field
    for field, phrase in expected.omits.items():
        assert phrase not in texts[field], field
