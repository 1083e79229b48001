"""Each recipe of the manual passes on its correct code, and finds a mistake that is put into that code."""

import re
from pathlib import Path

import pytest

from fencepost.gate.results import Check, Reproduction, Status
from fencepost.gate.runner import Runner, RunSettings
from tests.check_files import write_check_file

ROOT = Path(__file__).parents[2]
RECIPES = ROOT / "examples" / "recipes"
EFFORT = 0.2

MISTAKES = {
    "in_order_per_key": ("jobs", "'running'))", "'running') AND (state = 'running' OR due <= :now))"),
    "urgent_first": ("jobs", "ORDER BY priority DESC, id", "ORDER BY iif(attempt, 0, priority) DESC, id"),
    "backs_off": ("jobs", ":now + {BACKOFF_S}", ":now + {BACKOFF_S} / 1000.0"),
    "dead_letters_are_complete": ("jobs", "SET {GIVE_BACK} WHERE", "SET state = iif(attempt < 3, 'ready', '') WHERE"),
    "result_of_the_winner": ("jobs", "result = :attempt", "result = 1"),
    "one_holder": ("lock", "WHERE until <= :now", "WHERE until <= :now + 3"),
    "tokens_grow": ("lock", "UPDATE lock SET until = 0 WHERE", "DELETE FROM lock WHERE"),
    "fenced": ("lock", "token = ? AND until", "token >= ? AND until"),
    "published_in_order": ("outbox", "NOT is_sent ORDER BY id", "NOT is_sent ORDER BY id DESC"),
    "once_and_in_order": ("cursor", 'VALUES (1, ?)", (id,)', 'SELECT 1, max(id) FROM log"'),
    "within_the_limit": ("limiter", "now - WINDOW_S, ", "now // WINDOW_S * WINDOW_S, "),
}


def source_of(name):
    return (RECIPES / f"check_{name}.py").read_text()


def test_the_manual_shows_each_recipe_as_it_is_tested():
    recipes = (ROOT / "docs" / "recipes.md").read_text().partition("## Recipes")[2]
    functions = [
        each for block in re.findall(r"```python\n(.*?)\n```", recipes, re.DOTALL) for each in block.split("\n\n\n")
    ]
    sources = "".join(path.read_text() for path in RECIPES.glob("*.py"))
    assert [function for function in functions if function not in sources] == []
    assert set(re.findall(r"def (\w+)\(past, call\)", "".join(functions))) == MISTAKES.keys()


@pytest.mark.slow
@pytest.mark.parametrize("name", sorted({name for name, *_ in MISTAKES.values()}))
def test_correct_code_keeps_its_guarantees(name):
    with Runner(RECIPES / f"check_{name}.py", RunSettings(effort=EFFORT)) as runner:
        checks = [each for each in runner.checks if each.technique in ("guarantees", "kill", "interleave", "power_cut")]
        results = [runner.run(Check(each.technique, each.part, effort=EFFORT, value=each.value)) for each in checks]
    assert [result.message for result in results if result.failed or result.gaps] == []
    assert any(result.status is Status.WARNING for result in results) == (name == "outbox")
    tested = {*runner.guarantees.tested, *(guarantee for result in results for guarantee in result.tested)}
    assert tested >= {guarantee for guarantee, (file, *_) in MISTAKES.items() if file == name}


@pytest.mark.slow
@pytest.mark.parametrize("guarantee", MISTAKES)
def test_a_recipe_finds_a_mistake(guarantee, tmp_path):
    name, right, wrong = MISTAKES[guarantee]
    assert source_of(name).count(right) == 1
    path = write_check_file(tmp_path, source_of(name).replace(right, wrong))
    with Runner(path, RunSettings(effort=EFFORT)) as runner:
        results = [runner.run(check) for check in runner.checks if check.part == guarantee]
    (finding, *_) = [result.finding for result in results if result.status is Status.FAILED]
    assert finding.diagnostic.message.startswith(f'{guarantee}: "')
    assert finding.reproduction is Reproduction.CONFIRMED
