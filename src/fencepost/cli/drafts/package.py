"""The source code of the package for which a file is drafted."""

import re
import sys
from functools import cached_property
from pathlib import Path


class Package:
    """A top-level package or module. Nothing here imports it."""

    def __init__(self, module_name: str) -> None:
        self.name = module_name.partition(".")[0]

    @cached_property
    def location(self) -> Path | None:
        """The directory of a package, or the file of a module."""
        # importlib.util.find_spec would ask sys.modules first, where a package may have put an object without a spec.
        specs = (finder.find_spec(self.name, None) for finder in sys.meta_path if hasattr(finder, "find_spec"))
        spec = next(filter(None, specs), None)
        if spec and spec.submodule_search_locations:
            return Path(next(iter(spec.submodule_search_locations))).absolute()
        return Path(spec.origin).absolute() if spec and spec.has_location and spec.origin else None

    @cached_property
    def sources(self) -> dict[Path, str]:
        if self.location is None:
            return {}
        files = sorted(self.location.rglob("*.py")) if self.location.is_dir() else [self.location]
        return {file: file.read_text(encoding="utf-8", errors="replace") for file in files}

    def has_module(self, name: str) -> bool:
        return name.partition(".")[0] == self.name

    def mentions(self, pattern: str) -> bool:
        return any(re.search(pattern, source, re.MULTILINE) for source in self.sources.values())

    def imports(self, module: str) -> bool:
        return self.mentions(rf"^\s*(from|import) {re.escape(module)}\b")
