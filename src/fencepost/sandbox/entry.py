"""Puts a process into the sandbox of a run, for good.

Whoever starts a run creates its directory, and passes the permit in the environment. The first process that enters has
the kernel confine it. Its descendants inherit that, and each new Python among them enters as it starts.
"""

import contextlib
import functools
import json
import mmap
import os
import shlex
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NoReturn

from fencepost.base.callers import calling_line
from fencepost.base.notices import refuse
from fencepost.base.patching.attributes import hold_until_exit
from fencepost.sandbox.audit import opening_by_full_path
from fencepost.sandbox.confinement import Confinement
from fencepost.sandbox.home import copying_on_write, create_home, open_data_files
from fencepost.sandbox.listeners import TABLE_BYTES, Listeners
from fencepost.sandbox.outbox import saving_bytecode
from fencepost.sandbox.permit import VARIABLE, Breach, Permit, inherited_permit
from fencepost.sandbox.policy import Resource
from fencepost.sandbox.runs import RunSandbox

_ADVICE = {
    Resource.HOST: "list the calling function in EFFECTS",
    Resource.PATH: "derive the path from the argument of open()",
    Resource.PROGRAM: "the kernel cannot confine it, so list the calling function in EFFECTS",
}

_IMPORT_ROOT = str(Path(__file__).parents[__name__.count(".")])
_SITECUSTOMIZE = """\
import os, sys

# Run the module that this one hides, if there is one.
sys.path.remove(os.path.dirname(__file__))
this = sys.modules.pop("sitecustomize")
try:
    import sitecustomize
except ImportError:
    sys.modules["sitecustomize"] = this

if sys.prefix == {prefix!r} and {variable!r} in os.environ:  # another Python may lack Fencepost
    if {root!r} not in sys.path:  # the harness uses a Fencepost that is not installed
        sys.path.append({root!r})
    from {module} import enter

    enter()
"""


def environment_for(permit: Permit) -> dict[str, str]:
    """Return the variables with which a process can enter the sandbox. The permit's directory must exist."""
    if os.geteuid() == 0:
        os.chmod(permit.directory, 0o711)  # noqa: S103 - PostgreSQL then runs as another user, in a directory below
    permit, variables = create_home(permit)
    return {VARIABLE: permit.encode(), "TMPDIR": permit.directory, **variables}


@functools.cache
def enter() -> RunSandbox:
    """Enter the sandbox that the environment describes. Call this before the process has other threads."""
    sandbox = join()
    hold_until_exit(watching_process(sandbox))
    return sandbox


def join(*, with_kernel: bool = True) -> RunSandbox:
    """Return the sandbox that the environment describes, which does not watch yet.

    A process that is to leave the sandbox again must do without the kernel's layer.
    """
    permit = Permit.decode(os.environ[VARIABLE])
    shared = Path(permit.directory, "sandbox")
    if not shared.exists():
        _found(permit, shared, Confinement.impose(permit) if with_kernel else Confinement())
    root_pid, free_ports, covers_programs = json.loads((shared / "state").read_bytes())
    with (shared / "ports").open("r+b") as file:
        listeners = Listeners(root_pid, mmap.mmap(file.fileno(), TABLE_BYTES))
    confinement = Confinement(tuple(range(*ports) for ports in free_ports), covers_programs)
    return RunSandbox(permit, functools.partial(refuse_breach, permit), root_pid, listeners, confinement)


@contextlib.contextmanager
def watching_process(sandbox: RunSandbox) -> Iterator[None]:
    """Apply the layer in Python to a process that belongs to the run as a whole."""
    with (
        opening_by_full_path(),
        saving_bytecode(sandbox),
        copying_on_write(sandbox),
        sandbox.watching(),
    ):
        yield


def _found(permit: Permit, shared: Path, confinement: Confinement) -> None:
    """Write what the descendants of this process need into a new directory."""
    free_ports = [(ports.start, ports.stop) for ports in confinement.free_ports]
    shared.mkdir(mode=0o700)
    (shared / "state").write_text(json.dumps([os.getpid(), free_ports, confinement.covers_programs]))
    (shared / "ports").write_bytes(bytes(TABLE_BYTES))
    startup = _SITECUSTOMIZE.format(prefix=sys.prefix, variable=VARIABLE, module=__name__, root=_IMPORT_ROOT)
    (shared / "sitecustomize.py").write_text(startup, encoding="utf-8")
    os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [str(shared), os.environ.get("PYTHONPATH")]))
    tempfile.tempdir = permit.directory


def refuse_open_files_in_home(line: str) -> None:
    """Call this after the import of a check file. ``line`` names that file."""
    if permit := inherited_permit():
        for file in open_data_files(permit):
            refuse_breach(permit, Breach(f"keeps the file {file} open for writing", Resource.PATH, [file], line=line))


def refuse_breach(permit: Permit, breach: Breach) -> NoReturn:
    remedies = [breach.advice]
    if resource := breach.resource:
        if permit.has_options:
            options = shlex.join(word for name in breach.names for word in (resource.option, name))
            remedies = [breach.advice or (_ADVICE[resource] if permit.has_check_file else ""), f"pass {options}"]
        else:
            remedies.append(f"to allow that, set {resource.variable}={shlex.quote(','.join(breach.names))}")
    remedy = ", or ".join(filter(None, remedies))
    refuse(f"{breach.line or calling_line()}: the sandbox stops code that {breach.action}{remedy and f'; {remedy}'}")
