"""Reads what must be known about a check file before it is imported, such as its storage, and imports it."""

import ast
import contextlib
import importlib.util
import os
import re
import sys
import warnings
from collections.abc import Iterable, Iterator
from functools import cache, cached_property
from importlib.machinery import ModuleSpec
from pathlib import Path
from symtable import symtable
from types import CodeType, ModuleType

from fencepost.base.callers import raising_line_if_known
from fencepost.base.errors import ConfigError
from fencepost.gate.target.syntax import is_type_checking, module_level, names_read
from fencepost.storage.guard.rules import guard
from fencepost.storage.registry import BOTH_SERVERS, FILES, POSTGRES, REDIS, STORAGE_TYPES, StorageType, storages_named

MAX_SOURCE_MIB = 16  # no check file is this large, and compiling a data file by mistake could take minutes
PROJECT_FILES = ("pyproject.toml", "setup.py", "setup.cfg")
WORD = re.compile(r"[A-Z]?[a-z]+|[A-Z]+(?![a-z])")
"""A word in a snake_case, CamelCase or UPPER_CASE name."""
CALL_NAMES = {"open", "MODEL"}
"""A file that defines one of these has functions for Fencepost to call."""
WORKER_NAMES = {"WORKER", "worker"}
"""Otherwise, a file that defines one of these starts a whole worker."""
PLACEHOLDER = "TODO"
"""As a statement of its own, this name marks a place in a template that the user must fill in."""

Import = ast.Import | ast.ImportFrom


class Source:
    """A check file, parsed. Raises ``ConfigError`` if it cannot be read or compiled."""

    def __init__(self, path: Path) -> None:
        self.path = path
        try:
            if path.stat().st_size > MAX_SOURCE_MIB * 2**20:
                raise ConfigError(f"{path.name}: the file exceeds the limit of {MAX_SOURCE_MIB} MiB for a check file")
            content = path.read_bytes()
            _compiled(path, content)
            text = importlib.util.decode_source(content)  # as an import does: by its BOM or its coding line
            with warnings.catch_warnings(action="ignore"):  # compiling already showed any warnings
                self.tree = ast.parse(text)
                symbols = symtable(text, str(path), "exec").get_symbols()
        except OSError as error:
            raise ConfigError(f"cannot read {path}: {error.strerror}") from None
        except SyntaxError as error:
            location = f"{path.name}:{error.lineno}" if error.lineno else path.name
            raise ConfigError(f"{location}: {type(error).__name__}: {error.msg}") from None
        except ValueError as error:
            raise ConfigError(f"{path.name}: not valid Python source: {error}") from None
        except RecursionError, MemoryError:
            raise ConfigError(f"{path.name}: the code is nested too deeply for Python to compile") from None
        self.names = {symbol.get_name() for symbol in symbols if symbol.is_assigned() or symbol.is_imported()}
        """The names that the file binds at module level."""

    @property
    def is_worker(self) -> bool:
        """Whether the file starts a whole worker, as opposed to having functions for Fencepost to call."""
        return bool(self.names & WORKER_NAMES) and not self.names & CALL_NAMES

    @cached_property
    def placeholder_lines(self) -> list[int]:
        """The lines that are still as in a template of ``fencepost try``, in order."""
        values = (node.value for node in ast.walk(self.tree) if isinstance(node, ast.Expr))
        return sorted(value.lineno for value in values if isinstance(value, ast.Name) and value.id == PLACEHOLDER)

    @cached_property
    def storages(self) -> list[StorageType]:
        """The storage that the file needs, or both servers for a whole worker. ``STORAGE`` decides, or the imports."""
        for statement in reversed(list(module_level(self.tree))):
            if "STORAGE" in _assigned_names(statement):
                with contextlib.suppress(ValueError, TypeError):  # it is no literal
                    value = ast.literal_eval(getattr(statement, "value", ""))
                    location = f"{self.path.name}:{statement.lineno}"
                    if named := storages_named(value, location, allows_both=self.is_worker):
                        return named

        unconditional = _storages_matching(statement for statement in self.tree.body if isinstance(statement, Import))
        # With --allow-host, the second driver may be meant for a server of the user's.
        if self.is_worker and unconditional[:2] == [REDIS, POSTGRES] and not guard.policy.hosts:
            return BOTH_SERVERS
        if unconditional:
            return unconditional[:1]
        # The remaining imports are in a ``try``, a function or the like. If they include SQLite, a server's driver
        # among them is only an optional backend, so use files.
        anywhere = _storages_matching(_runtime_imports(self.tree))
        if anywhere and FILES not in anywhere:
            return anywhere[:1]
        return [FILES]

    @cached_property
    def unread_constants(self) -> dict[str, int]:
        """The upper-case names that the file sets but never reads, with their lines. They can only be for Fencepost."""
        read = names_read(self.tree)
        lines = {}
        for statement in module_level(self.tree):
            for name in _assigned_names(statement):
                if name.isupper() and name not in read:
                    lines[name] = statement.lineno
        return lines

    @cached_property
    def _package_directories(self) -> list[Path]:
        """The directories of the packages that the file's relative imports need, innermost first."""
        levels = [node.level for node in ast.walk(self.tree) if isinstance(node, ast.ImportFrom)]
        depth = max(levels, default=0)
        if depth == 0:
            return []
        directories: list[Path] = []
        for directory in self.path.parents:
            if len(directories) >= depth and not (directory / "__init__.py").exists():
                break
            directories.append(directory)
        return directories

    @property
    def package(self) -> str:
        """The dotted name of the package that the file's relative imports start from; empty if it has none."""
        return ".".join(directory.name for directory in reversed(self._package_directories))

    @property
    def import_path(self) -> list[str]:
        """The directories in which the file's imports are looked up, after everything that is installed."""
        directories = [self.path.parent, Path.cwd()]
        if self._package_directories:
            directories.append(self._package_directories[-1].parent)
        for root in (self._project_root(), Path.cwd()):  # the project may not be installed
            directories += [root, root / "src"]
        return [os.fspath(directory) for directory in dict.fromkeys(directories) if directory.is_dir()]

    def _project_root(self) -> Path:
        for directory in self.path.parents:
            if any((directory / name).exists() for name in PROJECT_FILES):
                return directory
        return Path.cwd()


def _assigned_names(statement: ast.stmt) -> list[str]:
    match statement:
        case ast.Assign(targets=targets):
            return [target.id for target in targets if isinstance(target, ast.Name)]
        case ast.AnnAssign(target=ast.Name(id=name)):
            return [name]
    return []


def _runtime_imports(node: ast.AST) -> Iterator[Import]:
    """Yield the imports at any depth, except those under ``if TYPE_CHECKING``."""
    children: Iterable[ast.AST] = ast.iter_child_nodes(node)
    if isinstance(node, ast.If) and is_type_checking(node):
        children = node.orelse
    for child in children:
        if isinstance(child, Import):
            yield child
        elif not isinstance(child, ast.expr):
            yield from _runtime_imports(child)


def _imported_names(statement: Import) -> list[str]:
    """Return the dotted name of everything that the statement imports."""
    prefix = ""
    if isinstance(statement, ast.ImportFrom):
        prefix = "." * statement.level + f"{statement.module}."
    return [prefix + alias.name for alias in statement.names]


def _storages_matching(imports: Iterable[Import]) -> list[StorageType]:
    """Return the storages that these imports point to, in order of precedence."""
    names = [name for statement in imports for name in _imported_names(statement)]
    packages = {name.partition(".")[0] for name in names}
    words = {word.lower() for name in names for word in WORD.findall(name)}
    return [storage for storage in STORAGE_TYPES if packages & storage.packages or words & storage.words]


def module_at(path: Path, name: str, package: str = "") -> ModuleType:
    """Import the file at this path under this name, without writing bytecode next to it."""
    spec = importlib.util.spec_from_file_location(name, path)
    if spec is None:
        raise ConfigError(f"{path} is not a Python file; expected a name that ends in .py")
    module = importlib.util.module_from_spec(spec)
    if package:  # for relative imports
        module.__package__ = package
        module.__spec__ = ModuleSpec(f"{package}.{path.stem}", spec.loader, origin=spec.origin)
    sys.modules[name] = module
    exec(_compiled(path, path.read_bytes()), vars(module))  # noqa: S102 - this is the import
    return module


def import_error(name: str, error: BaseException) -> ConfigError:
    """Return the error to report if the import of the user's file or module ``name`` raised an exception."""
    message = f"cannot import {name}: {type(error).__name__}: {error}"
    if line := raising_line_if_known(error):
        message = f"{line}: {message}"
    if isinstance(error, ModuleNotFoundError):
        message += "; install it in the same environment as Fencepost, or add its directory to PYTHONPATH"
    return ConfigError(message)


@cache
def _compiled(path: Path, text: bytes) -> CodeType:
    """Compile a file once, for all processes that are forked from this one."""
    return compile(text, path, "exec", dont_inherit=True)
