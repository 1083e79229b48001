"""A Redis server that ``--database`` names. Fencepost borrows numbered databases there, and flushes only those.

The hash ``fencepost`` in database 0 records who has borrowed which. A run shows that it is alive by a subscription,
which ends with its process on whatever machine. Redis does not keep others out of a borrowed database, so one that a
dead run has left may hold anyone's data by now: only the user may flush it.
"""

import contextlib
import os
import re
import secrets
import shlex
from dataclasses import replace

import psutil

from fencepost.errors import ConfigError
from fencepost.guard.addresses import ServerURL
from fencepost.storage.redis_server import AnyServer, Connection, Refused

BORROWED = "fencepost"
OLDEST_VERSION = 7
DATABASES = range(1, 16)

# In each script, KEYS[1] is the hash, ARGV[1] a database and ARGV[2] the borrower.
BORROW = """redis.call('SELECT', ARGV[1])
if redis.call('DBSIZE') > 0 then return 0 end
redis.call('SELECT', 0)
return redis.call('HSETNX', KEYS[1], ARGV[1], ARGV[2])"""
FLUSH = """redis.call('SELECT', 0)
if redis.call('HGET', KEYS[1], ARGV[1]) ~= ARGV[2] then return 0 end
redis.call('SELECT', ARGV[1])
redis.call('FLUSHDB')
redis.call('SELECT', 0)
"""
FLUSH_AND_KEEP = FLUSH + "return 1"
FLUSH_AND_RETURN = FLUSH + "return redis.call('HDEL', KEYS[1], ARGV[1])"


class GivenServer:
    """The server, as one run sees it. Raises ``ConfigError`` if it cannot be used safely."""

    def __init__(self, url: ServerURL) -> None:
        self.url = replace(url, host=url.endpoint.host, port=url.endpoint.port, database="", parameters={})
        self.run = f"fencepost-{secrets.token_hex(8)}"
        if url.tls:
            raise ConfigError(f"Redis at {url.endpoint}: --database does not support TLS")
        try:
            with contextlib.closing(Connection(self.url)) as con:
                problem = self._problem(con)
        except (OSError, Refused) as error:
            problem = str(error)
        if problem:
            raise ConfigError(f"Redis at {url.endpoint}: {problem}")
        self._sign_of_life = Connection(self.url)
        self._sign_of_life.ask(["SUBSCRIBE", self.run])

    def close(self) -> None:
        """Give back all databases of this run."""
        self.give_back(only_of_ended_processes=False)
        self._sign_of_life.close()

    def give_back(self, *, only_of_ended_processes: bool = True) -> None:
        with contextlib.closing(Connection(self.url)) as con:
            for database, borrower in _borrowers(con).items():
                run, _, pid = borrower.partition(" ")
                if run == self.run and not (only_of_ended_processes and psutil.pid_exists(int(pid))):
                    con.ask(["EVAL", FLUSH_AND_RETURN, 1, BORROWED, database, borrower])

    def _problem(self, con: Connection) -> str:
        (info,) = con.ask(["INFO"])
        version = re.search(rb"redis_version:(\d+)", info)
        if not version or int(version[1]) < OLDEST_VERSION:
            return f"it is older than Redis {OLDEST_VERSION}"
        if b"cluster_enabled:1" in info:
            return "it is part of a cluster"
        if abandoned := _abandoned(con):
            return (
                f"an earlier run of Fencepost has left database {', '.join(abandoned)} behind. Others may have stored"
                f" data there since. If not, free it with: {self._command_that_frees(abandoned)}"
            )
        *_, (info, size, borrowed) = con.ask(["MULTI"], ["INFO"], ["DBSIZE"], ["HKEYS", BORROWED], ["EXEC"])
        in_use = set(re.findall(rb"db(\d+):", info)) - {b"0", *borrowed}
        if in_use or size > (1 if borrowed else 0):
            return "it holds data, and Fencepost needs an empty server"
        return ""

    def _command_that_frees(self, databases: list[str]) -> str:
        client = ["redis-cli", "-h", self.url.host, "-p", str(self.url.port)]
        if self.url.user:
            client += ["--user", self.url.user]
        if self.url.password:
            client.append("--askpass")
        commands = [[*client, "-n", database, "FLUSHDB"] for database in databases]
        commands.append([*client, "HDEL", BORROWED, *databases])
        return " && ".join(map(shlex.join, commands))


def _borrowers(con: Connection) -> dict[str, str]:
    (pairs,) = con.ask(["HGETALL", BORROWED])
    words = [word.decode(errors="replace") for word in pairs]
    return dict(zip(words[::2], words[1::2], strict=True))


def _abandoned(con: Connection) -> list[str]:
    """The databases of runs that have ended without giving them back."""
    abandoned = []
    for database, borrower in sorted(_borrowers(con).items()):
        run = borrower.partition(" ")[0]
        # In this order: a run that ends properly gives its databases back before it unsubscribes.
        (_, subscribers), still = con.ask(["PUBSUB", "NUMSUB", run], ["HGET", BORROWED, database])
        if not subscribers and still == borrower.encode():
            abandoned.append(database)
    return abandoned


class BorrowedDatabase(AnyServer):
    """An empty database of the server, for this process and its forks."""

    def __init__(self, server: GivenServer) -> None:
        self._borrower = f"{server.run} {os.getpid()}"
        self.con = Connection(server.url)
        for database in DATABASES:
            if self.con.ask(["EVAL", BORROW, 1, BORROWED, database, self._borrower]) == [1]:
                self.url = replace(server.url, database=str(database))
                return
        self.con.close()
        raise ConfigError("all databases of the Redis server are in use: run fewer checks at a time, as with -n 4")

    def flush(self) -> None:
        if not self._run(FLUSH_AND_KEEP):
            raise ConfigError(f"refusing to flush database {self.url.database} of Redis: this run no longer holds it")

    def give_back(self) -> None:
        self._run(FLUSH_AND_RETURN)
        self.con.close()

    def _run(self, script: str) -> bool:
        return self.con.ask(["EVAL", script, 1, BORROWED, self.url.database, self._borrower]) == [1]
