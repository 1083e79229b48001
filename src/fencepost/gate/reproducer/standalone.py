"""Turns a short reproducer into a standalone one, which runs where Fencepost is not installed.

A standalone reproducer embeds the text of each module of Fencepost that it imports, directly or not. It writes those
modules to a temporary directory, and imports them from there. So tracebacks show their lines in every version of
Python, and child processes can import them, too. The modules come first, since the sandbox must precede the imports of
the program. The copy has its own package name, because the real Fencepost may be in the same process: the guard is
there while the reproducer of a worker is confirmed.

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
from fencepost.gate.reproducer.imports import sorted_imports
from fencepost.gate.reproducer.lines import paragraphs, parse, preamble_length

TOOLS_PACKAGE = "fencepost.program"
FRAME_MODULES = {name: f"fencepost.gate.runner.{name}" for name in (self_check.TOOL, self_check.SANDBOX_TOOL)}
"""The tools around the steps, which need more than the package of the others may import."""

# These match lines, and not syntax, because a reproducer passes code to another interpreter as a string.
_IMPORT_OF_TOOL = re.compile(
    rf"^(?P<start> *from )(?P<module>{re.escape(TOOLS_PACKAGE)}\.\w+|{'|'.join(FRAME_MODULES.values())})", re.MULTILINE
)
_IMPORT_OF_FENCEPOST = re.compile(r"^(?P<start> *from )(?P<module>fencepost\.[\w.]+)", re.MULTILINE)

_EMBEDDING = """\
# The program is at the end of this file. The modules before it are copied from Fencepost, to inject the fault, to check
# the outcome, and to keep the program from real files and servers. You need not read them.
def unpack_{package}(sources):
    import importlib.util, os, pathlib, sys, tempfile

    if importlib.util.find_spec("{package}"):  # the parent process has unpacked the modules
        return
    # The program's files stay here, too. The path of a socket is limited to 107 bytes, of which its name and the
    # directories below the parent take about 45. So a long TMPDIR cannot be used.
    parent = "/tmp" if len(os.fsencode(tempfile.gettempdir())) > 60 else None
    directory = tempfile.tempdir = tempfile.mkdtemp(prefix="reproducer-", dir=parent)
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

# The program begins here."""


def standalone(lines: Sequence[str]) -> list[str]:
    """Return the reproducer with the modules of its tools embedded.

    Lines that import no tool are returned as they are, even if they are not Python.
    """
    try:
        module = parse(lines)
    except SyntaxError, ValueError:
        return list(lines)
    imports = [each for each in module.body if isinstance(each, ast.ImportFrom) and _tools_in(each)]
    if not imports:
        return list(lines)

    start = preamble_length(module)
    program = "\n".join(_with_direct_imports(lines, imports)[start:])
    modules = embedded_modules(match["module"] for match in _IMPORT_OF_TOOL.finditer(program))
    embedding = _EMBEDDING.format(package=EMBEDDED_PACKAGE, entries="\n\n".join(map(_entry, modules)))
    rest = "\n".join([embedding, _IMPORT_OF_TOOL.sub(_import_from_copy, program)])
    return paragraphs(lines[:start], rest.split("\n"))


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
        elif statement.module == "fencepost" and alias.name in FRAME_MODULES:
            tools[alias] = FRAME_MODULES[alias.name]
        elif statement.module and statement.module.startswith(f"{TOOLS_PACKAGE}."):
            tools[alias] = statement.module
    return tools


def _with_direct_imports(lines: Sequence[str], imports: Sequence[ast.ImportFrom]) -> list[str]:
    """Import each tool from its module, and not from ``fencepost`` itself. Any other name stays as it is."""
    result = list(lines)
    for statement in reversed(imports):  # from the end, so that the line numbers of the others stay valid
        tools = _tools_in(statement)
        result[statement.lineno - 1 : statement.end_lineno] = sorted_imports(
            ast.ImportFrom(tools.get(alias, statement.module), [alias], level=0) for alias in statement.names
        )
    return result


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
