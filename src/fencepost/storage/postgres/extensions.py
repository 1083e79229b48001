"""Emulates in SQL the two popular extensions that the bundled server lacks, since they need further libraries.

They are real extensions, in a directory of the cluster that comes last in ``extension_control_path``. So any form of
``CREATE EXTENSION`` works, and a server that has the originals uses those. A function either has the results of the
original, or raises an error that names the remedy.
"""

from pathlib import Path

_SCRIPTS = Path(__file__).with_name("emulations")
_VERSIONS = {"pgcrypto": "1.3", "uuid-ossp": "1.1"}


def install_emulations(directory: Path) -> str:
    """Write the extensions below a directory of the cluster. Return the line for the server's configuration."""
    target = directory / "extension"
    target.mkdir()
    target.chmod(0o755)  # the server's user must read it, whatever the umask is
    for name, version in _VERSIONS.items():
        script = (_SCRIPTS / "sha1.sql").read_text() + (_SCRIPTS / f"{name}.sql").read_text()
        files = {
            f"{name}.control": f"default_version = '{version}'\ntrusted = true\n",
            f"{name}--{version}.sql": script.replace("@sha1@", f'"{name} sha1"'),  # both may be in one schema
        }
        for file, text in files.items():
            (target / file).write_text(text)
            (target / file).chmod(0o644)
    path = str(directory).replace("'", "''")
    return f"extension_control_path = '$system:{path}'\n"
