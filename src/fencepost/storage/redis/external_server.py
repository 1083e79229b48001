"""The Redis server that ``--database`` names. Fencepost borrows numbered databases there, and flushes only those.

The hash ``fencepost`` in database 0 records the borrower of each database. A run shows that it is alive by subscribing
to a channel: the subscription ends with the run's process, and runs on other machines can see it.

Redis does not keep other clients out of a borrowed database. A database that a dead run left behind may therefore hold
anyone's data by now, and only the user may flush it.
"""

import os
import re
import secrets
import shlex
import socket
from dataclasses import replace

import psutil

from fencepost.base.errors import ConfigError
from fencepost.storage.guard.addresses import ServerURL
from fencepost.storage.redis.confinement import Confinement
from fencepost.storage.redis.connection import AdminConnection, RedisError

LOANS_KEY = "fencepost"
"""A hash from the number of a database to its borrower: the name of a run, a space, and a process id."""
OLDEST_VERSION = 7  # snapshots need PEXPIRETIME
BORROWABLE_DATABASES = range(1, 16)  # a server has 16 by default, and database 0 holds the loans
_USE_TEMPORARY_SERVER = "run without --database to get a temporary server"

# Scripts make each check and its consequence atomic. KEYS[1] is the hash, ARGV[1] a database and ARGV[2] the borrower.
# Each returns 1 on success.
_BORROW = """redis.call('SELECT', ARGV[1])
if redis.call('DBSIZE') > 0 then return 0 end
redis.call('SELECT', 0)
return redis.call('HSETNX', KEYS[1], ARGV[1], ARGV[2])"""
_FLUSH_IF_BORROWED = """redis.call('SELECT', 0)
if redis.call('HGET', KEYS[1], ARGV[1]) ~= ARGV[2] then return 0 end
redis.call('SELECT', ARGV[1])
redis.call('FLUSHDB')
redis.call('SELECT', 0)
"""
_FLUSH_AND_KEEP = _FLUSH_IF_BORROWED + "return 1"
_FLUSH_AND_GIVE_BACK = _FLUSH_IF_BORROWED + "return redis.call('HDEL', KEYS[1], ARGV[1])"


class ExternalRedisServer:
    """The user's server, as one run sees it. Raises ``ConfigError`` if it cannot be used safely."""

    def __init__(self, url: ServerURL) -> None:
        self.url = replace(url, host=url.endpoint.host, port=url.endpoint.port, database="", parameters={})
        self.run_name = f"fencepost-{secrets.token_hex(8)}"
        if url.tls:
            raise ConfigError(f"cannot use Redis at {url.endpoint}: TLS is not supported; pass a redis:// URL")
        try:
            with AdminConnection(self.url) as connection:
                problem = self._find_problem(connection)
        except (OSError, RedisError) as error:
            raise ConfigError(f"cannot connect to Redis at {url.endpoint}: {error}; check the --database URL") from None
        if problem:
            raise ConfigError(f"cannot use Redis at {url.endpoint}: {problem}")
        self._sign_of_life = AdminConnection(self.url)
        self._sign_of_life.execute("SUBSCRIBE", self.run_name)

    def close(self) -> None:
        """Give back all databases of this run, and end it."""
        self._give_back(only_of_ended_processes=False)
        self._sign_of_life.close()

    def give_back_unused(self) -> None:
        """Give back this run's databases whose borrowing process has exited."""
        self._give_back(only_of_ended_processes=True)

    def _give_back(self, *, only_of_ended_processes: bool) -> None:
        with AdminConnection(self.url) as connection:
            for database, borrower in _loans(connection).items():
                run_name, _, pid = borrower.partition(" ")
                if run_name != self.run_name:
                    continue
                if only_of_ended_processes and psutil.pid_exists(int(pid)):
                    continue
                _run_script(connection, _FLUSH_AND_GIVE_BACK, database, borrower)

    def _find_problem(self, connection: AdminConnection) -> str | None:
        """Return why the server cannot be used, if there is a reason."""
        info = connection.execute("INFO")
        version = re.search(rb"redis_version:(\d+)", info)
        if version is None or int(version[1]) < OLDEST_VERSION:
            return f"the server is older than Redis {OLDEST_VERSION}; upgrade it, or {_USE_TEMPORARY_SERVER}"
        if b"cluster_enabled:1" in info:
            return f"cluster mode is not supported; use a standalone server, or {_USE_TEMPORARY_SERVER}"
        if abandoned := _abandoned_databases(connection):
            return (
                f"an earlier run did not release database {', '.join(abandoned)}; if no other client has stored"
                f" data there since, delete the contents with: {self._shell_command_that_frees(abandoned)}"
            )
        if _holds_foreign_data(connection):
            return f"the server is not empty; use an empty one, or {_USE_TEMPORARY_SERVER}"
        return None

    def _shell_command_that_frees(self, databases: list[str]) -> str:
        client = ["redis-cli", "-h", self.url.host, "-p", str(self.url.port)]
        if self.url.user:
            client += ["--user", self.url.user]
        if self.url.password:
            client.append("--askpass")
        commands = [[*client, "-n", database, "FLUSHDB"] for database in databases]
        commands.append([*client, "HDEL", LOANS_KEY, *databases])
        return " && ".join(shlex.join(command) for command in commands)


class BorrowedDatabase:
    """An empty database of the user's server, for this process and its forks."""

    clock = None  # the clock of the user's server cannot be set

    def __init__(self, server: ExternalRedisServer) -> None:
        self.admin = AdminConnection(server.url)
        self._borrower = f"{server.run_name} {os.getpid()}"
        self.url = replace(server.url, database=self._borrow())
        self._confinement = Confinement(self.url)

    def confine(self, connection: socket.socket, packet: bytes) -> bytes:
        """Keep a packet of the code under test within this database, or raise ``ConfigError``."""
        return self._confinement.confine(connection, packet)

    def flush(self) -> None:
        """Delete the keys of this database, provided that it is still ours."""
        if not _run_script(self.admin, _FLUSH_AND_KEEP, self.url.database, self._borrower):
            raise ConfigError(f"refusing to flush Redis database {self.url.database}: this run no longer owns it")

    def disconnect_clients(self) -> bool:
        """Close all other connections that have selected this database. Return whether there were any."""
        clients = self.admin.execute("CLIENT", "LIST")
        ids = re.findall(rb"^id=(\d+) .* db=%s " % self.url.database.encode(), clients, re.MULTILINE)
        commands = [["CLIENT", "KILL", "ID", client_id, "SKIPME", "yes"] for client_id in ids]
        return any(self.admin.pipeline(*commands))

    def give_back(self) -> None:
        """Empty the database, and let others borrow it."""
        _run_script(self.admin, _FLUSH_AND_GIVE_BACK, self.url.database, self._borrower)
        self.admin.close()

    def _borrow(self) -> str:
        for number in BORROWABLE_DATABASES:
            if _run_script(self.admin, _BORROW, str(number), self._borrower):
                return str(number)
        self.admin.close()
        raise ConfigError("all databases of the Redis server are in use; run fewer checks in parallel, such as -n 4")


def _run_script(connection: AdminConnection, script: str, database: str, borrower: str) -> bool:
    return bool(connection.execute("EVAL", script, 1, LOANS_KEY, database, borrower) == 1)


def _loans(connection: AdminConnection) -> dict[str, str]:
    """Return the borrower of each borrowed database."""
    words = [word.decode(errors="replace") for word in connection.execute("HGETALL", LOANS_KEY)]
    return dict(zip(words[::2], words[1::2], strict=True))


def _abandoned_databases(connection: AdminConnection) -> list[str]:
    """Return the databases of runs that ended without giving them back."""
    abandoned = []
    for database, borrower in sorted(_loans(connection).items()):
        run_name, _, _ = borrower.partition(" ")
        # A run that ends properly gives its databases back before it unsubscribes. So check the subscription first,
        # and then whether the loan still exists.
        _, subscribers = connection.execute("PUBSUB", "NUMSUB", run_name)
        current_borrower = connection.execute("HGET", LOANS_KEY, database)
        if subscribers == 0 and current_borrower == borrower.encode():
            abandoned.append(database)
    return abandoned


def _holds_foreign_data(connection: AdminConnection) -> bool:
    """Return whether there are keys other than the hash of loans and those in borrowed databases."""
    # Other runs may borrow and give back databases at any time, so read everything in one transaction.
    results = connection.pipeline(["MULTI"], ["INFO"], ["DBSIZE"], ["HKEYS", LOANS_KEY], ["EXEC"])
    info, keys_in_database_0, borrowed = results[-1]
    databases_with_keys = set(re.findall(rb"db(\d+):", info))
    our_keys_in_database_0 = 1 if borrowed else 0
    return bool(databases_with_keys - {b"0", *borrowed}) or keys_in_database_0 > our_keys_in_database_0
