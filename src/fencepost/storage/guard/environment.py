"""Point ``DATABASE_URL``, ``REDIS_URL`` and ``PG*`` away from the user's own servers.

Unlike the other layers of the guard, this one also reaches subprocesses such as ``psql`` or ``manage.py``. It changes
``os.environ`` on purpose; ``restored`` undoes that.

A variable either leads to Fencepost's storage, or gets a *stand-in*: a host name that never resolves, and from which
the guard can tell which server the variable named before.
"""

import contextlib
import os
import re
from collections.abc import Collection, Iterator
from dataclasses import replace
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.base.host import fork_safe_environment
from fencepost.base.text import add_secret, add_secret_variables
from fencepost.sandbox.endpoints import Endpoint
from fencepost.sandbox.policy import Policy
from fencepost.storage.guard.addresses import DEFAULT_PORTS, ServerKind, ServerURL

URL_VARIABLES = {ServerKind.POSTGRES: "DATABASE_URL", ServerKind.REDIS: "REDIS_URL"}
OVERRIDES_OF_HOST = ("PGHOSTADDR", "PGSERVICE")
"""libpq obeys these variables even if a URL names a host."""

_STAND_IN_DOMAIN = ".fencepost.invalid"
"""The suffix of every stand-in. RFC 2606 reserves it, so such a name never resolves."""

_REPLACED_PREFIX = "FENCEPOST_REPLACED_"
"""``FENCEPOST_REPLACED_PGHOST`` holds the endpoint that ``PGHOST`` named before it got a stand-in, and so on.

This is kept in the environment so that any process that inherits a stand-in can name the real server in its errors.
"""

_ANY_URL_WITH_HOST = re.compile(
    r"(?P<scheme>[^:]+)://(?:[^/:]*(?::.*)?@)?+(?P<first_server>[^/?,;]+)[^/?]*(?P<path>[^?]*)"
)


@contextlib.contextmanager
def restored() -> Iterator[None]:
    """At the end of the context, restore every variable that the guard may change."""
    before = _managed_variables()
    try:
        yield
    finally:
        forget(*_managed_variables())
        os.environ.update(before)


def _managed_variables() -> dict[str, str]:
    names = URL_VARIABLES.values()
    prefixes = ("PG", _REPLACED_PREFIX)
    return {name: value for name, value in os.environ.items() if name in names or name.startswith(prefixes)}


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
    """Remove these variables, if they are set."""
    for name in names:
        os.environ.pop(name, None)


def forget_libpq_settings() -> None:
    """Remove all settings that were meant for another PostgreSQL server."""
    # Keep names with an underscore, such as PG_CONFIG. The only such name that libpq reads is PGCONNECT_TIMEOUT.
    forget("PGCONNECT_TIMEOUT")
    names = {name for name in os.environ if re.fullmatch("PG[A-Z]+", name)}
    forget(*names - fork_safe_environment().keys())


def add_secrets() -> None:
    """Keep the secrets in the environment out of all output."""
    add_secret_variables()
    add_secret(os.environ.get("PGPASSWORD", ""))
    for name in (*URL_VARIABLES.values(), "FENCEPOST_DATABASE", "FENCEPOST_EXAMPLES"):
        if url := _url_in(name):
            add_secret(url.password)


def hide_other_servers(storages: Collection[ServerKind | None], scratch_file: Path, policy: Policy) -> None:
    """Replace the variables that the storages do not set, unless they name an allowed server.

    They are not removed: code that needs one would fail with a confusing error, or load it again from ``.env``.
    """
    for kind, name in URL_VARIABLES.items():
        if kind not in storages:
            _hide_url(name, scratch_file, policy)
    if ServerKind.POSTGRES not in storages:
        _hide_libpq_host(policy)


def is_stand_in(host: str) -> bool:
    """Return whether ``hide_other_servers`` substituted this host for one of the user's."""
    return host.endswith(_STAND_IN_DOMAIN)


def original_endpoint(endpoint: Endpoint) -> Endpoint:
    """Return the server that a stand-in replaced. Return any other endpoint as it is."""
    if not is_stand_in(endpoint.host):
        return endpoint
    name = endpoint.host.removesuffix(_STAND_IN_DOMAIN).upper().replace("-", "_")
    return Endpoint.parse(os.environ.get(_REPLACED_PREFIX + name, endpoint.host))


def _hide_libpq_host(policy: Policy) -> None:
    """Replace ``PGHOST`` even if it is not set, since libpq then connects to a local server."""
    if is_stand_in(os.environ.get("PGHOST", "")):
        return
    host = os.environ.get("PGHOSTADDR") or os.environ.get("PGSERVICE") or os.environ.get("PGHOST") or "localhost"
    port = os.environ.get("PGPORT", "")
    endpoint = Endpoint.of_postgres(host, int(port) if port.isdecimal() else DEFAULT_PORTS[ServerKind.POSTGRES])
    if not policy.allows(endpoint):
        forget(*OVERRIDES_OF_HOST)
        os.environ["PGHOST"] = _create_stand_in("PGHOST", endpoint)


def _hide_url(name: str, scratch_file: Path, policy: Policy) -> None:
    """Replace the file or the host in the URL of a variable. Its scheme stays, since that may select a driver."""
    scheme, _, rest = os.environ.get(name, "").partition("://")
    if scheme.startswith("sqlite") and rest and ":memory:" not in rest:
        os.environ[name] = f"{scheme}:///{scratch_file}"
        return
    url = _url_in(name)
    if url is None:
        _hide_unsupported_url(name, policy)
    elif not is_stand_in(url.host) and not policy.allows(url.endpoint):
        hidden = replace(url, host=_create_stand_in(name, url.endpoint), password="", parameters={})
        _, _, hidden_rest = hidden.text.partition("://")
        os.environ[name] = f"{scheme}://{hidden_rest}"


def _hide_unsupported_url(name: str, policy: Policy) -> None:
    """Replace the host in a URL such as ``mssql://``. No other layer of the guard would refuse its driver."""
    url = _ANY_URL_WITH_HOST.match(os.environ.get(name, ""))
    if url is None:
        return
    try:
        endpoint = Endpoint.parse(url["first_server"])
    except ValueError:  # it names no server, as in sqlite://:memory:
        return
    if not is_stand_in(endpoint.host) and not policy.allows(endpoint):
        os.environ[name] = f"{url['scheme']}://{_create_stand_in(name, endpoint)}{url['path']}"


def _create_stand_in(name: str, endpoint: Endpoint) -> str:
    """Record the endpoint that a variable names, and return the host that replaces it."""
    os.environ[_REPLACED_PREFIX + name] = str(endpoint)
    return name.lower().replace("_", "-") + _STAND_IN_DOMAIN


def _url_in(name: str) -> ServerURL | None:
    try:
        return ServerURL.parse(os.environ.get(name, ""))
    except ConfigError:
        return None
