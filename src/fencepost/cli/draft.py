"""``fencepost try MODULE:CLASS``: writes a first check file for a class, and shows what its operations return."""

import inspect
import pkgutil
import sys
from pathlib import Path
from typing import cast

from fencepost.cli.drafting import Draft, draft_for
from fencepost.cli.in_process import guarded
from fencepost.cli.options import DraftOptions
from fencepost.engine.exploration import Exploration
from fencepost.engine.inferred import InferredModel
from fencepost.errors import ConfigError
from fencepost.report.answers import answer_table, distinct_answers
from fencepost.report.draft import draft_lines
from fencepost.runner.loading import loaded_target


def run(options: DraftOptions) -> int:
    with guarded(options.policy):
        cls = _import_class(options.class_name)
        path = Path(f"check_{cls.__name__.lower()}.py")
        if path.exists():
            raise ConfigError(f"{path} is there already")
        draft = draft_for(cls)
        return_values = _write_what_works(draft, path, options.class_name)
        print(*draft_lines(path, draft.source, draft.left_out, return_values), sep="\n")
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
            path.unlink()
            if error.function is None or error.function not in draft.operations:
                raise
            draft.leave_out(error.function, error.reason)
    reasons = [f"{name}: {reason}" for name, reason in draft.left_out.items()]
    raise ConfigError(f"{class_name}: nothing is left: {'; '.join(reasons)}")


def _tabulate_return_values(path: Path) -> list[str]:
    """Load the file and call its operations without faults. Raise ``ConfigError`` if an operation is unusable."""
    with loaded_target(path) as target:
        lines = answer_table(distinct_answers(Exploration(target)))
        cast(InferredModel, target.model).require_useful_calls()
    return lines
