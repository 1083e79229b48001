"""Writes what a run found: ``report.html`` to look at, ``verdict.json`` for programs, ``summary.md`` for CI."""

import ast
import json
import platform
import re
import shutil
import sqlite3
from collections.abc import Iterator, Sequence
from dataclasses import asdict
from importlib import metadata
from pathlib import Path

from jinja2 import StrictUndefined, Template

from fencepost.program.deployment import EVENTS
from fencepost.report.verdict import (
    GRAVITY,
    UNJUDGED,
    Outcome,
    Settings,
    caveats,
    disk,
    distinct,
    findings,
    table,
    told,
)
from fencepost.reproducer.render import alone
from fencepost.target.source import Source
from fencepost.text import markdown_code, markdown_text

VERDICT = "verdict.json"
PAGE = Path(__file__).with_name("report.html")


def write(verdict: str, settings: Settings, outcomes: Sequence[Outcome], warnings: Sequence[str] = ()) -> Path:
    """Write the files into the folder of the results; the path of the page."""
    folder = Path(settings.results)
    shown = [outcome for outcome in outcomes if outcome.result.verdict != "right"]
    rows, failures = table(outcomes), list[object]()
    folder.mkdir(parents=True, exist_ok=True)
    (folder / ".gitignore").write_text("*\n")
    for each in shown:
        check = {"test": each.test, "file": each.file, "technique": each.check.technique, "seed": each.check.seed}
        more = {"again": each.again, "program": alone(each.result.program), "files": [*each.result.files]}
        failures.append(check | asdict(each.result) | more)
        if each.result.files:
            shutil.rmtree(folder / disk(each), ignore_errors=True)
        for name, content in each.result.files.items():
            file = folder / disk(each) / name
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(bytes.fromhex(content))
    run = {"verdict": verdict, **{name: getattr(settings, name) for name in ("seed", "effort", "strict")}}
    grave = (each for each in outcomes if each.result.verdict in settings.grave)
    run["failed"] = [each.test for each in grave if each.check.technique != UNJUDGED]
    tried = {str(each.path) if settings.whole else each.test for each in outcomes}
    run["failed"] += [test for test in settings.failed if not {test, test.partition("::")[0]} & tried]
    run["warnings"] = list(warnings)
    run["caveats"] = caveats(verdict, rows).strip(" ()")
    summary = {**run, "techniques": [{**vars(row), "verdict": row.word} for row in rows], "failures": failures}
    (folder / VERDICT).write_text(json.dumps(summary, indent=1) + "\n")
    (folder / "summary.md").write_text("\n".join(_summary(verdict, outcomes, warnings)) + "\n", encoding="utf-8")
    ordered = sorted(shown, key=lambda each: (-GRAVITY.index(each.result.verdict), each.result.harm))
    bugs: dict[object, list[Outcome]] = {}  # what a technique finds again and again is mostly one
    for first, *others in distinct(ordered):
        which = first.file, first.check.technique, first.result.verdict, first.result.harm, *first.result.clauses
        bugs.setdefault(which, []).extend([first, *others])
    template = PAGE.read_text(encoding="utf-8")
    page = Template(template, autoescape=True, trim_blocks=True, lstrip_blocks=True, undefined=StrictUndefined)
    about = {row.technique: _about(row.technique) for row in rows}
    text = page.render(run, rows=rows, bugs=bugs.values(), outcomes=outcomes, about=about, alone=alone, disk=disk)
    (folder / "report.html").write_text(text, encoding="utf-8")
    return folder / "report.html"


def issues(outcomes: Sequence[Outcome]) -> Iterator[str]:
    """Failures in Markdown, to be pasted into an issue."""
    for each in findings(outcomes, ["wrong"]):
        title = re.sub("  # (?!raises)", " returns ", each.result.headline).replace("  # ", " ")
        yield from ("", f"# {markdown_text(title.replace(', must be ', ' instead of '))}", "")
        yield from (*markdown_code(alone(each.result.program)), "")
        if each.result.script:
            yield from ("This shows it:", "", *markdown_code(each.result.script), "")
        versions = dict(_versions(each.path)) | {"Python": platform.python_version()}
        if not Source(each.path).storage:
            versions["SQLite"] = sqlite3.sqlite_version
        yield f"With {', '.join(map(' '.join, versions.items()))}"


def _versions(file: Path) -> Iterator[tuple[str, str]]:
    """The packages that the file imports, with their versions."""
    packages = metadata.packages_distributions()
    for node in ast.walk(ast.parse(file.read_bytes())):
        modules = [node.module or ""] if isinstance(node, ast.ImportFrom) else []
        modules += [alias.name for alias in node.names] if isinstance(node, ast.Import) else []
        for name in {name for module in modules for name in packages.get(module.partition(".")[0], ())} - {"fencepost"}:
            yield name, metadata.version(name)


def _summary(verdict: str, outcomes: Sequence[Outcome], warnings: Sequence[str]) -> Iterator[str]:
    """The verdict, the first failure of each technique, and what was tried."""
    rows = table(outcomes)
    yield f"## Fencepost: {verdict}{caveats(verdict, rows)}"
    for warning in warnings:
        yield from ("", f"**Warning:** {markdown_text(warning)}")
    for each in findings(outcomes, ["wrong", "unknown"]):
        yield from ("", *markdown_code(told(each)))
    yield from ("", "| file | technique | verdict | did |", "|---|---|---|---|")
    for row in rows:
        yield f"| {' | '.join(map(markdown_text, (row.file, row.technique, row.word, row.tried)))} |"


def _about(technique: str) -> str:
    """What it does, as the first sentence of its file says. It is read and not imported, as that takes long."""
    files = PAGE.parents[1].glob(f"[te]*s/{technique}.py")  # in techniques or exercises
    texts = [ast.get_docstring(ast.parse(file.read_bytes())) for file in files]
    text = next(filter(None, [EVENTS[technique].__doc__] if technique in EVENTS else texts), "")
    return re.split(r"(?<=[.?])\s", text)[0]
