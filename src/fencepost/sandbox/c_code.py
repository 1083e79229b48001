"""Treats C code like a program where the kernel cannot confine it: it is refused until the user has named it.

That concerns calls through ``ctypes``, and the ``LIBRARIES`` that open files or sockets without Python. A list is used
because a binary does not tell: each extension in Rust links ``open``, also one that only parses JSON.

The user should not have to name one library in each run. So while their file is imported, ``listing_c_code`` hands out
a stub for each, goes on to find the others, and refuses all of them in the end. None of their code has run by then.
The message also names those that the user's own modules may import later.
"""

import contextlib
import ctypes
import functools
import linecache
import re
import sys
from collections.abc import Iterator, Sequence
from contextvars import ContextVar
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType
from typing import Any, NamedTuple, NoReturn

from fencepost.base.call_sites import EMBEDDED_PACKAGE, INSTALLED_PACKAGES, frames_from, is_module_under_test
from fencepost.base.callers import calling_line
from fencepost.base.patching.builtins import audit_hook, audited_frame
from fencepost.base.text import listed
from fencepost.sandbox.audit import Sandbox
from fencepost.sandbox.permit import Breach
from fencepost.sandbox.policy import Resource

CTYPES = "ctypes"
LIBRARIES = frozenset(
    {
        "cffi",  # like ctypes, it can call anything
        # Embedded databases, and formats of files
        *("apsw", "berkeleydb", "duckdb", "lance", "lancedb", "libsql", "lmdb", "plyvel", "pysqlite3", "rocksdict"),
        *("sqlcipher3", "sqlean", "deltalake", "h5py", "netCDF4", "polars", "pyarrow", "pygit2", "tables"),
        # Clients and event loops. The sandbox sees the usual drivers of PostgreSQL and MySQL by itself.
        *("adbc_driver_manager", "confluent_kafka", "connectorx", "curl_cffi", "glide", "grpc", "ldap", "obstore"),
        *("opendal", "oracledb", "psqlpy", "pycurl", "pylibmc", "pymssql", "pyodbc", "rloop", "uvloop", "zmq"),
    }
)
"""The top-level packages."""
NAMES = LIBRARIES | {CTYPES}

_TRUSTED_CALLERS = {"fencepost", EMBEDDED_PACKAGE, "psycopg", CTYPES, "multiprocessing", "platform", "uuid", "_pyrepl"}
"""These use ``ctypes`` for memory or to describe the machine. psycopg may call libpq, whose connections are checked."""
_IMPORT = re.compile(r"\b(?:import|from) (\w+)")
_LOAD = re.compile(r"\bCDLL\(|\bcdll\.")


class _Use(NamedTuple):
    sandbox: Sandbox
    name: str
    line: str


_listed: ContextVar[list[_Use]] = ContextVar("listed")


@contextlib.contextmanager
def watching_c_code(sandbox: Sandbox) -> Iterator[None]:
    """Refuse the C code that the policy does not name, within the context."""
    watch = _Watch(sandbox)
    sys.meta_path.insert(0, watch)
    try:
        with audit_hook(watch.on_load, ["ctypes.dlopen"]), audit_hook(watch.on_call, ["ctypes.call_function"]):
            yield
    finally:
        sys.meta_path.remove(watch)


@contextlib.contextmanager
def listing_c_code() -> Iterator[None]:
    """Import the user's file within this context. An error that a stub has caused gives way to the refusal."""
    uses: list[_Use] = []
    try:
        with _listed.set(uses):
            yield
    finally:
        if uses:
            _refuse(uses)


def is_listing() -> bool:
    return _listed.get(None) is not None


class _Watch:
    """Handles the audit events of ``ctypes``, and is the finder and the loader for ``LIBRARIES``."""

    def __init__(self, sandbox: Sandbox) -> None:
        self._sandbox = sandbox

    def on_load(self, _event: str, _arguments: tuple[Any, ...]) -> None:
        """Code usually loads a library as it is imported, and calls it later."""
        uses = _listed.get(None)
        if uses is not None and self._forbids(CTYPES) and _calling_package(skip=CTYPES) not in _TRUSTED_CALLERS:
            uses.append(self._use_of(CTYPES))

    def on_call(self, _event: str, arguments: tuple[Any, ...]) -> None:
        if _calling_package() not in _TRUSTED_CALLERS and self._forbids(CTYPES) and not _is_harmless(arguments[0]):
            _refuse([*_listed.get([]), self._use_of(CTYPES)])

    def find_spec(self, name: str, _path: object = None, _target: object = None, /) -> ModuleSpec | None:
        library = name.partition(".")[0]
        if library in LIBRARIES and self._forbids(library) and PathFinder.find_spec(library):
            return ModuleSpec(name, self, is_package=True)  # type: ignore[arg-type]  # it has the methods of a loader
        return None

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        use = self._use_of(spec.name.partition(".")[0])
        uses = _listed.get(None)
        if uses is None:
            _refuse([use])
        uses.append(use)
        return _Stub(spec.name)

    def exec_module(self, module: ModuleType) -> None:
        """A stub has no code."""

    def _forbids(self, name: str) -> bool:
        return self._sandbox.applies() and not self._sandbox.permit.policy.allows_program(name)

    def _use_of(self, name: str) -> _Use:
        return _Use(self._sandbox, name, calling_line())


class _Stub(ModuleType):
    def __getattr__(self, name: str) -> Any:
        if name.startswith("__") and name != "__version__":
            raise AttributeError(name)
        from unittest.mock import MagicMock  # noqa: PLC0415 - slow to import

        return MagicMock()


def _refuse(uses: Sequence[_Use]) -> NoReturn:
    first = uses[0]
    later = [name for name in _to_be_used_later() if not first.sandbox.permit.policy.allows_program(name)]
    names = list(dict.fromkeys([*(use.name for use in uses), *later]))
    advice = "the kernel cannot confine that C code, so do without it"
    first.sandbox.refuse(Breach(f"uses {listed(names)}", Resource.PROGRAM, names, advice, first.line))


def _to_be_used_later() -> list[str]:
    """Return what the source of the user's modules names, as in an import within a function."""
    names: set[str] = set()
    for module in list(sys.modules.values()):
        is_users = type(module) is ModuleType and is_module_under_test(module)
        if is_users and INSTALLED_PACKAGES not in (file := str(module.__file__)):
            source = "".join(linecache.getlines(file))
            names |= LIBRARIES.intersection(_IMPORT.findall(source)).difference(sys.modules)
            if _LOAD.search(source):
                names.add(CTYPES)
    return sorted(filter(PathFinder.find_spec, names))


def _calling_package(skip: str = "") -> str:
    packages = (str(frame.f_globals.get("__name__")).partition(".")[0] for frame in frames_from(audited_frame()))
    return next((package for package in packages if package != skip), "")


@functools.cache
def _is_harmless(address: int) -> bool:
    """Return whether a C function only works on memory, or belongs to Python's own API."""
    if address in (ctypes.cast(function, ctypes.c_void_p).value for function in (ctypes.memmove, ctypes.memset)):
        return True
    info = (ctypes.c_char_p * 4)()  # a `Dl_info`, whose third field is the name; see dladdr(3)
    is_known = ctypes.CDLL(None).dladdr(ctypes.c_void_p(address), info)
    return bool(is_known) and (info[2] or b"").startswith((b"Py", b"_Py"))
