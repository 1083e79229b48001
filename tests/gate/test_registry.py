"""The registry and the directory of the techniques agree."""

import pkgutil
from types import SimpleNamespace

from fencepost.gate import techniques
from fencepost.gate.registry import techniques_for


def test_a_listing_of_the_directory_is_the_list_of_techniques():
    target = SimpleNamespace(model=None, recovered_parts=())  # neither an exercise nor a lock
    listing = {module.name for module in pkgutil.iter_modules(techniques.__path__)}
    assert listing - {"base"} == {technique.name for technique in techniques_for(target)}
