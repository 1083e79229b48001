"""Runs regression tests, which are pytest functions, along with the tests that Django finds.

The originals join the project's suite, where Django drops duplicates. Their checkpoints are kept until the suite has
ended. The regression tests follow then, and reach the application only through those checkpoints.
"""

import contextlib
import importlib
import inspect
import os
import sys
import unittest
from fnmatch import fnmatchcase
from pathlib import Path
from types import FunctionType, ModuleType

import pytest

from fencepost.races.values import error_text
from fencepost.schedules.executions import Inconclusive
from fencepost.web.plugin.django_runner.items import Nodes
from fencepost.web.plugin.regression import ORIGINAL_RUN, PLUGIN_NAME, RegressionTests
from fencepost.web.regression.originals import MARKER, Marked, OriginalRun, missing_original, running


class RegressionSuite:
    """The regression tests of the modules that Django has loaded, and a pytest plugin that records their originals."""

    def __init__(self, config: pytest.Config, nodes: Nodes) -> None:
        self._nodes = nodes
        self._tests: dict[str, pytest.Item] = {}
        self._originals: set[str] = set()
        self._runs: dict[str, OriginalRun] = {}
        self._checkpoints = contextlib.ExitStack()
        config.add_cleanup(self._checkpoints.close)
        config.pluginmanager.register(RegressionTests(config), PLUGIN_NAME)

    def collect(self, module: ModuleType, loader: unittest.TestLoader) -> list[unittest.TestSuite]:
        """Note the regression tests of a module, and return their originals."""
        if not any(map(_is_regression_test, vars(module).values())):
            return []
        originals = []
        for test in self._nodes.module(module).collect():
            name = f"{module.__name__}.{test.name}"
            is_selected = any(fnmatchcase(name, pattern) for pattern in loader.testNamePatterns or ["*"])
            if is_selected and isinstance(test, pytest.Item) and test.get_closest_marker(MARKER):
                self._tests[test.nodeid] = test
                try:
                    originals += [_load(each, test.config.rootpath, loader) for each in _originals_of(test)]
                    self._originals.update(_originals_of(test))
                except Inconclusive as error:
                    test.stash[ORIGINAL_RUN] = error
        return originals

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> bool | None:
        if item.nodeid not in self._originals:
            return None
        item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
        self._runs[item.nodeid] = self._checkpoints.enter_context(running(item, nextitem=None, log=True))
        item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
        return True

    def take_tests(self) -> list[pytest.Item]:
        """Return the regression tests that have not run yet, each with what its originals have done."""
        tests = list(self._tests.values())
        self._tests.clear()
        for test in tests:
            if ORIGINAL_RUN in test.stash:
                continue
            if absent := [each for each in _originals_of(test) if each not in self._runs]:
                test.add_marker(pytest.mark.skip(reason=f"the test runner has left out {absent[0]}"))
            else:
                test.stash[ORIGINAL_RUN] = [self._runs[each] for each in _originals_of(test)]
        return tests


def _is_regression_test(value: object) -> bool:
    is_function = type(value) is FunctionType  # `isinstance` would evaluate Django's lazy objects
    return is_function and any(mark.name == MARKER for mark in getattr(value, "pytestmark", ()))


def _originals_of(test: pytest.Item) -> list[str]:
    marked = Marked.on(test)
    return [marked.test, *marked.others]


def _load(node_id: str, root: Path, loader: unittest.TestLoader) -> unittest.TestSuite:
    """Load a method of a ``TestCase``. The loader would call any other function, before there is a test database."""
    file, _, name = node_id.partition("::")
    class_name, _, method = name.partition("::")
    path = Path(os.path.normpath(root / file))
    if not path.is_file():
        raise missing_original(node_id)
    try:
        module = importlib.import_module(_module_name(path))
    except Exception as error:
        raise Inconclusive(f"cannot collect {node_id} ({error_text(error)})") from error
    cls = getattr(module, class_name, None)
    if cls is not None and not (inspect.isclass(cls) and issubclass(cls, unittest.TestCase)):
        raise Inconclusive(f"{node_id} is not a method of a TestCase; run this regression test with pytest")
    if not hasattr(cls, method) or cls.__module__ != module.__name__:
        raise missing_original(node_id)
    return loader.loadTestsFromName(f"{class_name}.{method}", module)


def _module_name(path: Path) -> str:
    """Return the name of a file under the nearest entry of ``sys.path``, preferring one that is not a package."""
    entries = set(map(os.path.abspath, sys.path))
    roots = [directory for directory in path.parents if str(directory) in entries]
    root = min(roots, key=lambda directory: (directory / "__init__.py").exists(), default=path.parent)
    return ".".join(path.relative_to(root).with_suffix("").parts).removesuffix(".__init__")
