"""Points ``DATABASE_URL``, ``REDIS_URL`` and ``PG*`` away from the user's own servers.

Unlike the other layers of the guard, this one also reaches subprocesses such as ``psql`` or ``manage.py``.
"""

import os
import re
from dataclasses import replace
from pathlib import Path

from fencepost.errors import ConfigError
from fencepost.guard.addresses import DEFAULT_PORTS, Endpoint, ServerKind, ServerURL
from fencepost.guard.policy import Policy
from fencepost.text import add_secret

URL_VARIABLES = {ServerKind.POSTGRES: "DATABASE_URL", ServerKind.REDIS: "REDIS_URL"}
OVERRIDES_OF_HOST = ("PGHOSTADDR", "PGSERVICE")
"""libpq follows these even if a URL names a host."""

_STAND_IN_DOMAIN = ".fencepost.invalid"  # reserved by RFC 2606: such a name never resolves
_REPLACED = "FENCEPOST_REPLACED_"  # followed by the name of a variable: the endpoint that it named


def variables_for(url: ServerURL) -> dict[str, str]:
    """Return the variables that lead to this storage."""
    variables = {URL_VARIABLES[url.kind]: url.text}
    if url.kind is ServerKind.POSTGRES:
        variables["PGHOST"] = url.host
        variables["PGPORT"] = str(url.port)
        variables["PGUSER"] = url.user
        variables["PGDATABASE"] = url.database
        if url.password:
            variables["PGPASSWORD"] = url.password
        for name, value in url.parameters.items():
            if name.startswith("ssl") or name in ("options", "hostaddr"):
                variables[f"PG{name.upper()}"] = value
    return variables


def point_at(url: ServerURL) -> None:
    """Make the environment lead to this storage."""
    if url.kind is ServerKind.POSTGRES:
        forget(*OVERRIDES_OF_HOST)
    os.environ.update(variables_for(url))


def forget(*names: str) -> None:
    for name in names:
        os.environ.pop(name, None)


def forget_libpq_settings() -> None:
    """Remove all settings that were meant for another PostgreSQL server."""
    forget("PGCONNECT_TIMEOUT", *(name for name in os.environ if re.fullmatch("PG[A-Z]+", name)))


def add_secrets() -> None:
    """Keep the passwords in the environment out of all output."""
    add_secret(os.environ.get("PGPASSWORD", ""))
    for name in (*URL_VARIABLES.values(), "FENCEPOST_DATABASE", "FENCEPOST_EXAMPLES"):
        if url := _parsed(name):
            add_secret(url.password)


def hide_other_servers(storage: ServerKind | None, scratch_file: Path, policy: Policy) -> None:
    """Replace the variables that the storage does not set, unless they name an allowed server.

    They are not removed: code that needs one would fail with a confusing error, or load it again from ``.env``.
    """
    for kind, name in URL_VARIABLES.items():
        if kind is not storage:
            _hide_url(name, scratch_file, policy)
    if storage is not ServerKind.POSTGRES and not os.environ.get("PGHOST", "").endswith(_STAND_IN_DOMAIN):
        host = os.environ.get("PGHOSTADDR") or os.environ.get("PGSERVICE") or os.environ.get("PGHOST") or "localhost"
        port = os.environ.get("PGPORT", "")
        endpoint = Endpoint.of_postgres(host, int(port) if port.isdecimal() else DEFAULT_PORTS[ServerKind.POSTGRES])
        if not policy.allows(endpoint):
            forget(*OVERRIDES_OF_HOST)
            os.environ["PGHOST"] = _stand_in("PGHOST", endpoint)


def replaced_endpoint(host: str) -> Endpoint | None:
    """If this host is a stand-in, return the endpoint that its variable named before."""
    if not host.endswith(_STAND_IN_DOMAIN):
        return None
    name = host.removesuffix(_STAND_IN_DOMAIN).upper().replace("-", "_")
    return Endpoint.parse(os.environ.get(_REPLACED + name, host))


def _hide_url(name: str, scratch_file: Path, policy: Policy) -> None:
    scheme, _, rest = os.environ.get(name, "").partition("://")
    if scheme.startswith("sqlite") and rest and ":memory:" not in rest:
        os.environ[name] = f"{scheme}:///{scratch_file}"
        return
    url = _parsed(name)
    if url and not url.host.endswith(_STAND_IN_DOMAIN) and not policy.allows(url.endpoint):
        hidden = replace(url, host=_stand_in(name, url.endpoint), password="", parameters={})
        os.environ[name] = f"{scheme}://{hidden.text.partition('://')[2]}"


def _stand_in(name: str, endpoint: Endpoint) -> str:
    os.environ[_REPLACED + name] = str(endpoint)
    return name.lower().replace("_", "-") + _STAND_IN_DOMAIN


def _parsed(name: str) -> ServerURL | None:
    try:
        return ServerURL.parse(os.environ.get(name, ""))
    except ConfigError:
        return None
