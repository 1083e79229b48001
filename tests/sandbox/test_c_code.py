"""C code on a kernel that cannot confine it."""

import ctypes
import importlib
import importlib.util
import sys

import pytest

from fencepost.base.errors import ConfigError
from fencepost.sandbox import c_code
from fencepost.sandbox.policy import Policy

pytestmark = pytest.mark.essential

LIBC = ctypes.CDLL(None)


@pytest.fixture(autouse=True)
def _libraries(tmp_path, monkeypatch):
    """Two packages stand for libraries in C, and a third one is not installed."""
    for name in ("fast_loop", "fast_files"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "__init__.py").write_text("HAS_RUN = True")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(c_code, "LIBRARIES", {"fast_loop", "fast_files", "missing"})
    yield
    for name in [name for name in sys.modules if name.startswith("fast_")]:
        del sys.modules[name]


def test_a_call_through_ctypes_is_refused(sandboxed, real):
    message = r"test_c_code.py:\d+: the sandbox stops code that uses ctypes\b.*; .* pass --allow-program ctypes\b"
    with sandboxed(), pytest.raises(ConfigError, match=message):
        LIBC.truncate(bytes(real / "notes"), 0)


def test_ctypes_may_work_on_memory_and_call_python(sandboxed):
    buffer = ctypes.create_string_buffer(2)
    with sandboxed(), c_code.listing_c_code():
        ctypes.memmove(buffer, b"a", 1)
        assert ctypes.string_at(ctypes.cast(buffer, ctypes.c_void_p)) == b"a"
        assert ctypes.pythonapi.Py_IsInitialized()


def test_a_library_is_refused_at_its_import_but_may_be_looked_for(sandboxed):
    with sandboxed():
        assert importlib.util.find_spec("fast_loop")
        with pytest.raises(ConfigError, match="pass --allow-program fast_loop"):
            importlib.import_module("fast_loop")
        with pytest.raises(ModuleNotFoundError):
            importlib.import_module("missing")


USES_ALL = """
import ctypes, fast_loop
from fast_files.tables import Table
class Mine(Table): pass
libc = ctypes.CDLL(None)
raise RuntimeError(f"a stub has caused this: {fast_loop.HAS_RUN}")
"""


def test_one_refusal_lists_all_that_an_import_uses(sandboxed, monkeypatch):
    monkeypatch.setattr(c_code, "_to_be_used_later", list)  # a library's source is not read
    options = "--allow-program fast_loop --allow-program fast_files --allow-program ctypes"
    with sandboxed(), pytest.raises(ConfigError, match=f"{options}$") as refusal, c_code.listing_c_code():
        exec(USES_ALL, {})  # noqa: S102 - a constant
    assert "MagicMock" in str(refusal.value.__context__)


def test_it_also_lists_what_the_users_code_may_use_later(sandboxed, tmp_path):
    """This module has loaded the C library."""
    (tmp_path / "fast_store.py").write_text("def save():\n    import fast_files\n    import missing")
    importlib.import_module("fast_store")
    with sandboxed(), pytest.raises(ConfigError, match="uses fast_loop, ctypes and fast_files;"):
        importlib.import_module("fast_loop")


def test_what_is_named_runs(sandboxed):
    with sandboxed(policy=Policy.of(programs=["ctypes", "fast_loop"])), c_code.listing_c_code():
        assert ctypes.CDLL(None).abs(-7) == 7
        assert importlib.import_module("fast_loop").HAS_RUN is True
