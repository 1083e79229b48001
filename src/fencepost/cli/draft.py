"""``fencepost try MODULE:CLASS``: writes a first check file for a class, and shows what its operations return."""

import inspect
import pkgutil
import re
import sys
from pathlib import Path
from typing import cast

from fencepost.cli.drafting import Draft, draft_for
from fencepost.cli.in_process import guarded
from fencepost.cli.options import DraftOptions
from fencepost.engine.context import Explored
from fencepost.engine.inferred import Undisturbed
from fencepost.errors import ConfigError, Violation
from fencepost.report.answers import table
from fencepost.target.loader import load
from fencepost.text import one_line, printable_lines


def run(options: DraftOptions) -> int:
    with guarded(options.policy):
        cls = _import_class(options.class_name)
        path = Path(f"check_{cls.__name__.lower()}.py")
        if path.exists():
            raise ConfigError(f"{path} is there already")
        draft = draft_for(cls)
        return_values = _write_what_works(draft, path, options.class_name)
        _print_draft(draft, path, return_values)
    return 0


def _import_class(name: str) -> type:
    sys.path.insert(0, "")  # the module may be in the current directory; the draft has to import it, too
    try:
        found = pkgutil.resolve_name(name)
    except (ImportError, AttributeError, ValueError) as error:
        raise ConfigError(str(error)) from None
    if not inspect.isclass(found):
        raise ConfigError(f"{name} is no class: write it as MODULE:CLASS, such as diskcache:Cache")
    return found


def _write_what_works(draft: Draft, path: Path, class_name: str) -> list[str]:
    """Write the draft, dropping one operation after another until it loads. Return its table of return values."""
    while draft.operations:
        path.write_text(draft.source, encoding="utf-8")
        try:
            return _tabulate_return_values(path)
        except ConfigError as error:
            _fill_in_function(error, path)
            path.unlink()
            if error.function is None or error.function not in draft.operations:
                raise
            draft.leave_out(error.function, error.reason)
    reasons = [f"{name}: {reason}" for name, reason in draft.left_out.items()]
    raise ConfigError(f"{class_name}: nothing is left: {'; '.join(reasons)}")


def _fill_in_function(error: ConfigError, path: Path) -> None:  # TRANSITIONAL: until the engine does it
    line, _, reason = str(error).removeprefix(f"{path}:").partition(": ")
    if line.isdecimal() and (found := re.match(r"def (\w+)", path.read_text("utf-8").splitlines()[int(line) - 1])):
        error.function = found[1]
        error.reason = reason.removeprefix(f"{found[1]} ")


def _tabulate_return_values(path: Path) -> list[str]:
    """Load the file and call its operations without faults. Raise ``ConfigError`` if one of them is of no use."""
    explored = Explored(load(path.absolute()))
    model = cast(Undisturbed, explored.system.model)
    try:
        lines = list(table(explored))
        model.complain()
    except Violation as violation:
        raise ConfigError(violation.headline) from None
    finally:
        model.quiet.end()
    return lines


def _print_draft(draft: Draft, path: Path, return_values: list[str]) -> None:
    print(f"{path}:", "", draft.source, sep="\n")
    if draft.left_out:
        print("left out:")
        for name, reason in draft.left_out.items():
            print(one_line(f"  {name}: {reason}"))
        print()
    print("while nobody disturbs it, it answers:", *printable_lines(return_values), "", sep="\n")
    print(f"Take out what nobody uses, correct the examples, and run: fencepost gate {path}")
