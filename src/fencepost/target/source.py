"""What the text of a check file says before it is imported, and how it is imported."""

import ast
import importlib.util
import os
import re
import sys
import warnings
from collections.abc import Iterable, Iterator
from functools import cache, cached_property
from pathlib import Path
from symtable import symtable
from types import CodeType, ModuleType

from fencepost.errors import ConfigError
from fencepost.guard.addresses import ServerKind
from fencepost.target.functions import is_type_checking, module_level, names_read

MAX_BYTES = 16 * 2**20
STORAGES = {
    "files": None,
    "sqlite": None,
    "postgres": ServerKind.POSTGRES,
    "redis": ServerKind.REDIS,
    "valkey": ServerKind.REDIS,
}
"""How the value of ``STORAGE`` may begin."""
POSTGRES_PACKAGES = {"aiopg", "asyncpg", "pg8000", "pgqueuer", "procrastinate", "psycopg", "psycopg2", "psycopg_pool"}
REDIS_WORDS = {"aioredis", "aredis", "coredis", "redis", "rediscluster", "redisvl", "valkey"}
"""Any word of an imported name counts: ``taskiq_redis`` and ``RedisHuey`` do, ``redistribute`` does not."""
SQLITE_PACKAGES = {"aiosqlite", "apsw", "sqlite3"}
PROJECT_FILES = ("pyproject.toml", "setup.py", "setup.cfg")

Import = ast.Import | ast.ImportFrom


class Source:
    """A check file, parsed. Raises ``ConfigError`` if it is not Python."""

    def __init__(self, path: Path) -> None:
        self.path = path
        try:
            if path.stat().st_size > MAX_BYTES:
                raise ConfigError(f"{path} is larger than the limit of {MAX_BYTES // 2**20} MiB")
            content = path.read_bytes()
            _compiled(path, content)
            text = importlib.util.decode_source(content)  # as an import does: by its BOM or its coding line
            with warnings.catch_warnings(action="ignore"):  # compiling has shown them
                self.tree = ast.parse(text)
                symbols = symtable(text, str(path), "exec").get_symbols()
        except OSError as error:
            raise ConfigError(f"{path}: {error.strerror}") from None
        except (SyntaxError, ValueError) as error:
            raise ConfigError(f"{path} is not Python: {error}") from None
        except (RecursionError, MemoryError):
            raise ConfigError(f"{path} is nested more deeply than Python can compile") from None
        self.names = {symbol.get_name() for symbol in symbols if symbol.is_assigned() or symbol.is_imported()}

    @cached_property
    def storage(self) -> ServerKind | None:
        """The kind of server that the file needs; None for files. ``STORAGE`` decides, or else the imports."""
        for statement in reversed(list(module_level(self.tree))):
            if "STORAGE" in _assigned(statement):
                value = getattr(statement, "value", None)
                if isinstance(value, ast.Constant) and isinstance(value.value, str):
                    return storage_named(value.value, f"{self.path.name}:{statement.lineno}")
        unconditional = [statement for statement in self.tree.body if isinstance(statement, Import)]
        if kind := _server_of(unconditional):
            return kind
        imports = list(_runtime_imports(self.tree))
        if SQLITE_PACKAGES & _packages(imports):
            return None  # an import of a server's driver within ``try`` or a function is then an optional backend
        return _server_of(imports)

    @cached_property
    def unread_constants(self) -> dict[str, int]:
        """By line, the upper-case names that the file sets but never reads: they can only be meant for Fencepost."""
        read = names_read(self.tree)
        assigned = {name: statement.lineno for statement in module_level(self.tree) for name in _assigned(statement)}
        return {name: line for name, line in assigned.items() if name.isupper() and name not in read}

    @cached_property
    def _package_directories(self) -> list[Path]:
        """From the inside out, the packages that its relative imports need; none if it has no such imports."""
        levels = [node.level for node in ast.walk(self.tree) if isinstance(node, ast.ImportFrom)]
        depth = max(levels, default=0)
        directories: list[Path] = []
        for directory in self.path.parents if depth else ():
            if len(directories) >= depth and not (directory / "__init__.py").exists():
                break
            directories.append(directory)
        return directories

    @property
    def package(self) -> str:
        return ".".join(directory.name for directory in reversed(self._package_directories))

    @property
    def import_path(self) -> list[str]:
        """Where its imports are looked for, after the standard library and all that is installed."""
        directories = [self.path.parent, Path.cwd()]
        directories += [directory.parent for directory in self._package_directories[-1:]]
        projects = (parent for parent in self.path.parents if any((parent / name).exists() for name in PROJECT_FILES))
        for root in dict.fromkeys([next(projects, Path.cwd()), Path.cwd()]):
            directories += [root, root / "src"]  # a project that is not installed
        return [os.fspath(directory) for directory in dict.fromkeys(directories) if directory.is_dir()]


def storage_named(name: str, where: str) -> ServerKind | None:
    for prefix, kind in STORAGES.items():
        if name.lower().startswith(prefix):
            return kind
    raise ConfigError(f"{where}: STORAGE must be 'files', 'postgresql' or 'redis', not {name!r}")


def _assigned(statement: ast.stmt) -> list[str]:
    match statement:
        case ast.Assign(targets=targets):
            return [target.id for target in targets if isinstance(target, ast.Name)]
        case ast.AnnAssign(target=ast.Name(id=name)):
            return [name]
    return []


def _runtime_imports(node: ast.AST) -> Iterator[Import]:
    children = node.orelse if isinstance(node, ast.If) and is_type_checking(node) else ast.iter_child_nodes(node)
    for child in children:
        if isinstance(child, Import):
            yield child
        elif not isinstance(child, ast.expr):
            yield from _runtime_imports(child)


def _imported_names(imports: Iterable[Import]) -> Iterator[str]:
    for statement in imports:
        prefix = "." * statement.level + f"{statement.module}." if isinstance(statement, ast.ImportFrom) else ""
        yield from (prefix + alias.name for alias in statement.names)


def _packages(imports: Iterable[Import]) -> set[str]:
    return {name.partition(".")[0] for name in _imported_names(imports)}


def _server_of(imports: list[Import]) -> ServerKind | None:
    names = " ".join(_imported_names(imports))
    words = {word.lower() for word in re.findall(r"[A-Z]?[a-z]+|[A-Z]+(?![a-z])", names)}
    if words & REDIS_WORDS or "rq" in _packages(imports):
        return ServerKind.REDIS
    return ServerKind.POSTGRES if POSTGRES_PACKAGES & _packages(imports) else None


def module_at(path: Path, name: str, package: str = "") -> ModuleType:
    """Import this file, wherever it lies, under this name. Nothing is written beside it."""
    spec = importlib.util.spec_from_file_location(name, path)
    if spec is None:
        raise ConfigError(f"{path}: the name of a Python file ends in .py")
    module = sys.modules[name] = importlib.util.module_from_spec(spec)
    if package:  # for relative imports; Python warns if the spec names another package
        module.__package__ = package
        module.__spec__ = None
    exec(_compiled(path, path.read_bytes()), vars(module))  # noqa: S102 - it is what we are here for
    return module


@cache
def _compiled(path: Path, text: bytes) -> CodeType:
    """Compiled once, for all the processes that are forked from this one."""
    return compile(text, path, "exec", dont_inherit=True)
