"""``fencepost try MODULE:CLASS``: writes a first check file for a class, and shows what its operations return."""

import inspect
import pkgutil
import re
import sys
from pathlib import Path
from typing import cast

from fencepost.base.errors import ConfigError
from fencepost.cli.drafting import WRITE_BY_HAND, Draft, draft_for
from fencepost.cli.in_process import guarded
from fencepost.cli.linking import Linker
from fencepost.cli.options import DraftOptions
from fencepost.gate.engine.exploration import Exploration
from fencepost.gate.inference.inferred import InferredModel
from fencepost.gate.report.answers import answer_table, distinct_answers
from fencepost.gate.report.draft import draft_lines, skipped_lines
from fencepost.gate.runner.loading import loaded_target
from fencepost.gate.target.source import import_error

CLASS_NAME = re.compile(r"\w+(\.\w+)*(:\w+(\.\w+)*)?")
EXPECTED_NAME = "expected MODULE:CLASS as in an import, such as diskcache:Cache or shop.orders:Cart"


def run(options: DraftOptions) -> int:
    with guarded(options.policy):
        cls = _import_class(options.class_name)
        path = Path(f"check_{cls.__name__.lower()}.py")
        if path.exists():
            raise ConfigError(f"{path} already exists; delete or rename it to generate a new one")
        draft = draft_for(cls)
        return_values = _write_working_draft(draft, path, options.class_name)
        print(*draft_lines(path, draft.source, draft.skipped, return_values), sep="\n")
    return 0


def _import_class(name: str) -> type:
    sys.path.insert(0, "")  # the module may be in the current directory; the draft has to import it, too
    if not CLASS_NAME.fullmatch(name) or name.partition(":")[0].endswith(".py"):
        raise ConfigError(f"invalid class name {name!r}; {EXPECTED_NAME}")
    try:
        found = pkgutil.resolve_name(name)
    except (Exception, SystemExit) as error:  # noqa: BLE001 - an import can raise anything
        raise import_error(name, error) from None
    if not inspect.isclass(found):
        raise ConfigError(f"{name} is not a class; {EXPECTED_NAME}")
    return found


def _write_working_draft(draft: Draft, path: Path, class_name: str) -> list[str]:
    """Write the draft, repairing or dropping its operations until it loads. Return its table of return values."""
    linker = Linker(draft)
    while draft.operations:
        path.write_text(draft.source, encoding="utf-8")
        try:
            return_values = _run(path, linker)
        except ConfigError as error:
            path.unlink()
            if error.function is None or error.function not in draft.operations:
                # The message refers to lines of the file that was just deleted, so show its source.
                details = [
                    *error.program,
                    f"# To continue, save this as {path} and fix it:",
                    *draft.source.splitlines(),
                ]
                raise ConfigError(f"the generated check file does not work: {error}", details) from None
            if not linker.try_next(error.function):
                draft.skip(error.function, error.reason)
        else:
            if return_values is not None:
                return return_values
    raise ConfigError(
        f"{class_name} has no public method that can be called automatically; {WRITE_BY_HAND}",
        skipped_lines(draft.skipped),
    )


def _run(path: Path, linker: Linker) -> list[str] | None:
    """Load the file, call its operations without faults, and tabulate their return values.

    Return None if the linker has changed the draft. Raise ``ConfigError`` if an operation is unusable.
    """
    with loaded_target(path) as target:
        lines = answer_table(distinct_answers(Exploration(target)))
        model = cast(InferredModel, target.model)
        if linker.revise(model.machine.steps_by_operation(model.operations)):
            return None
        model.require_useful_calls()
    return lines
