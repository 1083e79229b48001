"""The moments in a call at which Python may do something else: raise a signal, or go on with another thread."""

import sys
from collections import Counter
from types import FrameType
from typing import Any, NamedTuple

from fencepost.engine.instance import Instance
from fencepost.engine.trial import Trial
from fencepost.model.explore import Scenario
from fencepost.program.tools import Now, at_return, returned
from fencepost.target.loader import Target

WATCHING = {"fencepost", "time_machine"}
"""Their code runs within a call only while it is watched."""


class Moment(NamedTuple):
    """A function in C returns for the time of this number. ``place``: its caller; None for the database."""

    function: str
    number: int
    place: object = None

    def now(self) -> Now:
        """For the tools: the same, if the call is watched."""
        counts = returned(self.number, self.function)
        return lambda caller, function: _package(caller) not in WATCHING and counts(caller, function)


def _package(caller: FrameType) -> str:
    return str(caller.f_globals.get("__name__")).partition(".")[0]


def _own_packages(system: Target) -> set[str]:
    """Those of the system: its file, and what that imports, but neither Python's own nor the database's."""
    values = vars(system.subject).values()
    names = {str(getattr(value, "__module__", None) or getattr(value, "__name__", "")) for value in values}
    packages = {name.partition(".")[0] for name in {*names, system.subject.__name__, system.name}}
    return packages - {*sys.stdlib_module_names, *WATCHING, "psycopg"}


def moments_of(instance: Instance, scene: Scenario) -> list[Moment]:
    """Those to which the call comes if nothing disturbs it: answers, and places in the system's own packages."""
    found, returned, own = list[Moment](), Counter[str](), _own_packages(instance.system)

    def look(caller: FrameType, function: Any) -> bool:
        if (package := _package(caller)) not in WATCHING:
            name = function.__name__
            returned[name] += 1
            if instance.system.storage.answers(function):
                found.append(Moment(name, returned[name]))
            elif package in own:
                found.append(Moment(name, returned[name], (id(caller.f_code), caller.f_lasti)))
        return False

    Trial(instance, scene)
    instance.open_two()
    at_return(lambda: instance.call(scene.call), look, lambda: None)
    return found
