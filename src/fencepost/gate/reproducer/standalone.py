"""Turns a short reproducer into a standalone one, which runs where Fencepost is not installed.

A standalone reproducer embeds the text of each module of Fencepost that it imports, directly or not. It writes those
modules to a temporary directory, which it deletes when it exits, and imports them from there. So tracebacks show their
lines in every version of Python, and child processes can import them, too. The copy has its own package name, because
the real Fencepost may be in the same process: the guard is there while the reproducer of a worker is confirmed.

No ``__init__.py`` is embedded, since that of ``fencepost`` imports much that no tool needs. The directories of the copy
are namespace packages.
"""

import ast
import functools
import re
from collections.abc import Iterable, Sequence
from pathlib import Path

from fencepost.base.call_sites import EMBEDDED_PACKAGE
from fencepost.base.host import IMPORT_ROOT
from fencepost.gate.reproducer import public_tools, self_check
from fencepost.gate.reproducer.dependencies import is_main_guard
from fencepost.gate.reproducer.imports import sorted_imports
from fencepost.gate.reproducer.lines import parse

TOOLS_PACKAGE = "fencepost.program"
SELF_CHECK_MODULE = "fencepost.gate.runner.confirm_bug"

# These match lines, and not syntax, because a reproducer passes code to another interpreter as a string.
_IMPORT_OF_TOOL = re.compile(
    rf"^(?P<start> *from )(?P<module>{re.escape(TOOLS_PACKAGE)}\.\w+|{re.escape(SELF_CHECK_MODULE)})", re.MULTILINE
)
_IMPORT_OF_FENCEPOST = re.compile(r"^(?P<start> *from )(?P<module>fencepost\.[\w.]+)", re.MULTILINE)

_EMBEDDING = """\
# The modules below are copied from Fencepost, to inject the fault and check the outcome. You need not read them.
def unpack_{package}(sources):
    import atexit, importlib.util, os, pathlib, shutil, sys, tempfile

    if importlib.util.find_spec("{package}"):  # the parent process has unpacked the modules
        return
    directory = tempfile.mkdtemp()
    owner = os.getpid()  # a fork inherits the exit handler
    atexit.register(lambda: os.getpid() == owner and shutil.rmtree(directory, ignore_errors=True))
    for name, source in sources.items():
        path = pathlib.Path(directory, "{package}", name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(source.lstrip(), encoding="utf-8")
    sys.path.append(directory)
    inherited = os.environ.get("PYTHONPATH")
    os.environ["PYTHONPATH"] = inherited + os.pathsep + directory if inherited else directory


unpack_{package}({{
{entries}
}})
"""


def standalone(lines: Sequence[str]) -> list[str]:
    """Return the reproducer with the modules of its tools embedded.

    The modules and the imports of the tools follow ``main``, so that the program still starts with the lines that
    matter. Lines that import no tool are returned as they are, even if they are not Python.
    """
    try:
        statements = parse(lines).body
    except (SyntaxError, ValueError):
        return list(lines)
    imports = [each for each in statements if isinstance(each, ast.ImportFrom) and _tools_in(each)]
    if not imports:
        return list(lines)

    # A program without a main guard uses its tools right after their imports.
    position = statements[-1].lineno - 1 if is_main_guard(statements[-1]) else imports[-1].end_lineno
    before = "\n".join(_without_tools(lines[:position], imports))
    after = "\n".join([*_direct_imports(imports), "", *lines[position:]])
    modules = embedded_modules(match["module"] for match in _IMPORT_OF_TOOL.finditer(f"{before}\n{after}"))
    parts = [
        _IMPORT_OF_TOOL.sub(_import_from_copy, before),
        _EMBEDDING.format(package=EMBEDDED_PACKAGE, entries="\n\n".join(map(_entry, modules))),
        _IMPORT_OF_TOOL.sub(_import_from_copy, after),
    ]
    return "\n".join(parts).split("\n")


def embedded_modules(tool_modules: Iterable[str]) -> list[str]:
    """Return the names of these modules, followed by those of all modules of Fencepost that they need."""
    modules: list[str] = []
    pending = list(tool_modules)
    while pending:
        module = pending.pop(0)
        if module not in modules:
            modules.append(module)
            pending += _modules_imported_by(module)
    return modules


def _tools_in(statement: ast.ImportFrom) -> dict[ast.alias, str]:
    """Return the tools among the imported names, each with the module that provides the tool."""
    tools = {}
    for alias in statement.names:
        if statement.module == "fencepost" and alias.name in public_tools.__all__:
            tools[alias] = getattr(public_tools, alias.name).__module__
        elif statement.module == "fencepost" and alias.name == self_check.TOOL:
            tools[alias] = SELF_CHECK_MODULE
        elif statement.module and statement.module.startswith(f"{TOOLS_PACKAGE}."):
            tools[alias] = statement.module
    return tools


def _without_tools(lines: Sequence[str], imports: Sequence[ast.ImportFrom]) -> list[str]:
    """Return the lines with a comment in place of the tools in each import. Any other name is still imported."""
    result = list(lines)
    for statement in reversed(imports):  # from the end, so that the line numbers of the others stay valid
        tools = _tools_in(statement)
        replacement = [f"# Imported below: {', '.join(map(ast.unparse, tools))}"]
        if others := [alias for alias in statement.names if alias not in tools]:
            replacement.append(ast.unparse(ast.ImportFrom(statement.module, others, level=0)))
        result[statement.lineno - 1 : statement.end_lineno] = replacement
    return result


def _direct_imports(imports: Iterable[ast.ImportFrom]) -> list[str]:
    """Return the lines that import each tool from its module, and not from ``fencepost`` itself."""
    return sorted_imports(
        ast.ImportFrom(module, [alias], level=0)
        for statement in imports
        for alias, module in _tools_in(statement).items()
    )


def _import_from_copy(match: re.Match[str]) -> str:
    return match["start"] + EMBEDDED_PACKAGE + match["module"].removeprefix("fencepost")


def _entry(module: str) -> str:
    """Return the file name and the text of a module, as an entry of a dict."""
    path = _path_of(module)
    source = _IMPORT_OF_FENCEPOST.sub(_import_from_copy, path.read_text(encoding="utf-8"))
    assert "'''" not in source, f"{module} would end the string that embeds it"
    return f"\"{path.relative_to(IMPORT_ROOT / 'fencepost')}\": r'''\n{source}''',"


@functools.cache  # most findings of a run need the same modules
def _modules_imported_by(module: str) -> tuple[str, ...]:
    """Return the modules of Fencepost that a module imports. The module is only parsed, as it may need a driver."""
    names = []
    for node in ast.walk(ast.parse(_path_of(module).read_bytes())):
        if isinstance(node, ast.ImportFrom) and node.module and node.module.startswith("fencepost."):
            if _path_of(node.module).is_file():
                names.append(node.module)
            else:  # a package, so the imported names are its modules
                names += [f"{node.module}.{alias.name}" for alias in node.names]
    return tuple(names)


def _path_of(module: str) -> Path:
    return IMPORT_ROOT / f"{module.replace('.', '/')}.py"
