"""Ends the run if the check file calls a coroutine function and drops the result, since that call does nothing."""

import ast
import re
import warnings
from pathlib import Path
from types import ModuleType
from typing import Any

from fencepost.base.notices import Topic, post
from fencepost.base.patching.attributes import patch_permanently
from fencepost.gate.target.syntax import syntax_tree

_NEVER_AWAITED = re.compile(r"coroutine '(?:.*\.)?(\w+)' was never awaited")


def refuse_unawaited_calls(module: ModuleType) -> None:
    """Watch for Python's warning, for the rest of the process.

    The warning alone proves nothing. A fault can come between a call and its ``await``, and the warning then names
    whichever line happens to free the coroutine. So that line must consist of the very call, as in ``queue.fail(job)``.
    """
    bare_calls = {
        (node.lineno, ast.unparse(node.value.func).rpartition(".")[2])
        for node in ast.walk(syntax_tree(module))
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Call)
    }
    show = warnings.showwarning

    def refuse_or_show(message: Warning | str, category: type[Warning], file: str, line: int, *rest: Any) -> None:
        match = _NEVER_AWAITED.fullmatch(str(message))
        if match and file == module.__file__ and (line, match[1]) in bare_calls:
            post(Topic.REFUSED, f"{Path(file).name}:{line}: {match[1]}() is never awaited; add 'await' to this call")
        else:
            show(message, category, file, line, *rest)

    # Python reports a dropped coroutine only through this warning, so the user's filters must not hide it.
    warnings.filterwarnings("default", _NEVER_AWAITED.pattern, RuntimeWarning, re.escape(module.__name__))
    patch_permanently(warnings, "showwarning", refuse_or_show)
