"""All uses of pytest's private attributes. See ``fencepost.base.private``."""

import ast
import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import pytest

from fencepost.base.call_sites import current_frames, frames_from
from fencepost.base.patching.attributes import patch_permanently
from fencepost.base.private import Library

PYTEST = Library("pytest", "pytest")

_NODE_ID_ATTRIBUTES = ("_nodeid", "_id")
"""In different versions of pytest."""


def check_for_regression_tests() -> None:
    """Call this during collection. Later, an error would end the whole session."""
    PYTEST.require(PYTEST.module("_pytest.runner"), "runtestprotocol")


def run_test(item: pytest.Item, *, nextitem: pytest.Item | None, log: bool = True) -> list[pytest.TestReport]:
    """Run the setup, the call and the teardown. The public hook does not return the reports."""
    run = PYTEST.module("_pytest.runner").runtestprotocol
    return list(run(item, log=log, nextitem=nextitem))


def tear_down_fixtures(session: pytest.Session) -> None:
    """Tear down the fixtures of all scopes, as the end of a session does."""
    PYTEST.get(session, "_setupstate").teardown_exact(None)


def move_temporary_directories(config: pytest.Config, directory: Path) -> None:
    """Let ``tmp_path`` and its relatives use an existing directory from now on."""
    if config.pluginmanager.has_plugin("tmpdir"):
        patch_permanently(PYTEST.get(config, "_tmp_path_factory"), "_basetemp", directory.resolve())


def temporary_directory_of_tests(config: pytest.Config) -> Path | None:
    """Return the parent of each ``tmp_path``, if a test has used one. ``getbasetemp`` would create it."""
    if not config.pluginmanager.has_plugin("tmpdir"):
        return None
    directory: Path | None = PYTEST.get(PYTEST.get(config, "_tmp_path_factory"), "_basetemp")
    return directory


def running_item() -> pytest.Item | None:
    """Return the test that runs in any thread. This works even if Fencepost's plugin is turned off."""
    for innermost in current_frames().values():
        for frame in frames_from(innermost):
            is_runner = frame.f_globals.get("__name__") == "_pytest.runner"
            if is_runner and isinstance(item := frame.f_locals.get("item"), pytest.Item):
                return item
    return None


def descriptors_of_terminal(config: pytest.Config) -> list[int]:
    """Return the descriptors at which pytest keeps the real standard streams while it captures those."""
    manager = config.pluginmanager.get_plugin("capturemanager")
    capturing = manager and PYTEST.get(manager, "_global_capturing")
    streams = (capturing.out, capturing.err) if capturing else ()
    return [stream.targetfd_save for stream in streams if hasattr(stream, "targetfd_save")]


def base_temporary_directory(config: pytest.Config) -> str | None:
    """Return the real path of the parent of ``tmp_path``, if it exists. The public method would create it."""
    if not config.pluginmanager.has_plugin("tmpdir"):
        return None
    directory = PYTEST.get(PYTEST.get(config, "_tmp_path_factory"), "_basetemp")
    return None if directory is None else str(directory)


def silence_output(config: pytest.Config) -> None:
    """Send the output of this process nowhere. pytest's capture has copies of the descriptors, so it starts anew."""
    capture: Any = config.pluginmanager.get_plugin("capturemanager")
    if capture is not None:
        capture.stop_global_capturing()
    nowhere = os.open(os.devnull, os.O_RDWR)
    for descriptor in (0, 1, 2):
        os.dup2(nowhere, descriptor)
    if capture is not None:
        capture.start_global_capturing()
        capture.suspend_global_capture()


def root_and_ini_file(config: pytest.Config, paths: Sequence[str]) -> tuple[Path, Path | None]:
    """Return the rootdir and the configuration file that pytest would choose for these paths on its command line."""
    determine_setup = PYTEST.get(PYTEST.module("_pytest.config.findpaths"), "determine_setup")
    arguments = config.known_args_namespace
    overrides = {"override_ini": None} if "override_ini" in determine_setup.__code__.co_varnames else {}  # pytest 9
    root, ini_file, *_ = determine_setup(
        inifile=arguments.inifilename,
        args=paths,
        rootdir_cmd_arg=arguments.rootdir or None,
        invocation_dir=config.invocation_params.dir,
        **overrides,
    )
    return root, ini_file


def copy_node_id(source: pytest.Item, target: pytest.Item) -> None:
    for name in _NODE_ID_ATTRIBUTES:
        if hasattr(source, name):
            setattr(target, name, getattr(source, name))
    if target.nodeid != source.nodeid:
        raise PYTEST.lacks(" or ".join(f"Item.{name}" for name in _NODE_ID_ATTRIBUTES))


def has_rewritten_asserts(namespace: Mapping[str, object]) -> bool:
    """Return whether pytest has rewritten the assertions of the module with these globals."""
    return "@pytest_ar" in namespace


def rewrite_asserts(module: ast.Module, source: str, path: str, config: pytest.Config) -> None:
    PYTEST.get(PYTEST.module("_pytest.assertion.rewrite"), "rewrite_asserts")(module, source.encode(), path, config)


def replaced_attributes(patcher: pytest.MonkeyPatch) -> list[tuple[Any, str, Any]]:
    """Return the owner, the name and the original value of each."""
    return list(PYTEST.get(patcher, "_setattr"))


def suppress_interrupt_banner(reporter: Any) -> None:
    """This is not checked: after a rename the banner is back, which is no reason to lose a verdict."""
    patch_permanently(reporter, "_report_keyboardinterrupt", lambda: None, create=True)  # no option turns it off
