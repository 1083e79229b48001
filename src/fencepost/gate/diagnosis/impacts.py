"""Tells what an access reads and writes, by table, key or file.

SQL is only summarized, without a catalog. What is not recognized is marked as unknown, so that it cannot serve as
evidence.
"""

import re
from dataclasses import dataclass
from enum import Enum, auto

from fencepost.findings.data_layers import DataLayer
from fencepost.findings.traces import Access, Command, FileAction, FileOperation, Statement
from fencepost.storage.sql.commands import command_effects
from fencepost.storage.sql.dialects import POSTGRES, SQLITE, Dialect
from fencepost.storage.sql.effects import ControlVerb
from fencepost.storage.sql.summary import Verb, summarize_statements
from fencepost.storage.sql.tokens import NotUnderstood, Token, TokenKind, split_statements

SCHEMA = "the schema"
"""Stands for the definitions of all tables."""


class Boundary(Enum):
    """The start or the end of a transaction."""

    BEGIN = auto()
    COMMIT = auto()
    ROLLBACK = auto()


@dataclass(frozen=True, kw_only=True)
class Impact:
    """What an access does if it succeeds."""

    reads: frozenset[str] = frozenset()
    writes: frozenset[str] = frozenset()
    overwrites: bool = False
    """Whether it replaces existing values, as opposed to adding or removing some."""
    inserts: bool = False
    """Whether it adds rows, and changes no others."""
    boundary: Boundary | None = None
    acquires: str | None = None
    """The file, key or lock that it claims, which fails if another client has done so."""
    awaits: str | None = None
    """The file or lock that it is known to claim in vain."""
    releases: frozenset[str] = frozenset()
    savepoint: str | None = None
    """The savepoint that it creates. In SQLite, that begins a transaction if none is open."""
    released_savepoint: str | None = None
    is_unknown: bool = False
    """Whether it may do more than the other fields say, as a stored procedure may."""


def impact_of(access: Access) -> Impact:
    match access:
        case Statement(sql, database):
            return _impact_of_sql(sql, SQLITE if database is DataLayer.SQLITE else POSTGRES)
        case Command(words):
            return _impact_of_command(words)
        case FileOperation():
            return _impact_of_file_operation(access)


# SQL

_SCHEMA_PRAGMAS = frozenset({"TABLE_INFO", "TABLE_XINFO", "USER_VERSION"})
_ADVISORY_LOCK = re.compile(r"pg_(try_)?advisory_(?P<releases>un)?lock")  # those held by a session
_ADVISORY = "an advisory lock"  # its key is usually a parameter, which is not recorded
_BOUNDARIES = {
    ControlVerb.BEGIN: Boundary.BEGIN,
    ControlVerb.BEGIN_IMMEDIATE: Boundary.BEGIN,
    ControlVerb.BEGIN_EXCLUSIVE: Boundary.BEGIN,
    ControlVerb.COMMIT: Boundary.COMMIT,
    ControlVerb.ROLLBACK: Boundary.ROLLBACK,
}


def _impact_of_sql(sql: str, dialect: Dialect) -> Impact:
    try:
        impacts = [_impact_of_statement(tokens, dialect) for tokens in split_statements(sql, dialect)]
    except NotUnderstood:
        return Impact(is_unknown=True)
    if len(impacts) == 1:
        return impacts[0]
    # A script. What counts is whether it leaves a transaction open, or ends one that was open before.
    boundaries = [impact.boundary for impact in impacts if impact.boundary]
    is_self_contained = boundaries[:1] == [Boundary.BEGIN] and boundaries[-1] is not Boundary.BEGIN
    writes = frozenset(name for impact in impacts for name in impact.writes)
    return Impact(
        reads=frozenset(name for impact in impacts for name in impact.reads) - writes,
        writes=writes,
        boundary=boundaries[-1] if boundaries and not is_self_contained else None,
        is_unknown=any(impact.is_unknown for impact in impacts),
    )


def _impact_of_statement(tokens: list[Token], dialect: Dialect) -> Impact:
    words = [token.text.upper() if token.kind is not TokenKind.STRING else "" for token in tokens]
    verb = words[0]
    if command := command_effects(tokens):
        return _impact_of_control(command.controls[0].verb, words[-1]) if command.controls else Impact()
    if verb in ("CREATE", "ALTER", "DROP"):
        # With IF NOT EXISTS, the statement usually changes nothing.
        return Impact() if {"IF", "EXISTS"} <= set(words) else Impact(writes=frozenset({SCHEMA}))
    if verb == "PRAGMA" and not _SCHEMA_PRAGMAS.isdisjoint(words):
        return Impact(writes=frozenset({SCHEMA})) if "=" in words else Impact(reads=frozenset({SCHEMA}))
    if verb in ("LOCK", "PRAGMA", "SET"):
        return Impact()
    return _impact_of_query(tokens, dialect)


def _impact_of_control(verb: ControlVerb, last_word: str) -> Impact:
    return Impact(
        boundary=_BOUNDARIES.get(verb),
        savepoint=last_word if verb is ControlVerb.SAVEPOINT else None,
        released_savepoint=last_word if verb is ControlVerb.RELEASE else None,
        releases=frozenset({_ADVISORY} if verb is ControlVerb.UNLOCK_ALL else ()),
        is_unknown=verb is ControlVerb.FETCH,
    )


def _impact_of_query(tokens: list[Token], dialect: Dialect) -> Impact:
    summary = summarize_statements([tokens])
    for function in sorted(summary.calls):
        if lock := _ADVISORY_LOCK.match(function):
            return Impact(releases=frozenset({_ADVISORY})) if lock["releases"] else Impact(acquires=_ADVISORY)
    verbs = {access.verb for access in summary.accesses}
    if not verbs or Verb.UNKNOWN in verbs:  # without a table, it may be calling a function
        return Impact(is_unknown=True)
    is_about_schema = Token(TokenKind.WORD, "information_schema") in tokens

    def tables(*wanted: Verb) -> frozenset[str]:
        names = {access.name.lower() for access in summary.accesses if access.verb in wanted}
        return frozenset(SCHEMA if is_about_schema or dialect.schema_tables.fullmatch(each) else each for each in names)

    writing = verbs - {Verb.SELECT}
    return Impact(
        reads=tables(Verb.SELECT),
        writes=tables(*writing),
        overwrites=summary.overwrites,
        inserts=writing == {Verb.INSERT} and not summary.overwrites,
    )


# Redis

_READING_COMMANDS = frozenset(
    {
        *("EXISTS", "GET", "GETRANGE", "MGET", "PTTL", "STRLEN", "TTL", "TYPE"),
        *("HEXISTS", "HGET", "HGETALL", "HKEYS", "HLEN", "HMGET", "HSCAN", "HVALS"),
        *("LINDEX", "LLEN", "LPOS", "LRANGE"),
        *("SCARD", "SISMEMBER", "SMEMBERS", "SMISMEMBER", "SRANDMEMBER", "SSCAN"),
        *("ZCARD", "ZCOUNT", "ZRANGE", "ZRANGEBYSCORE", "ZRANK", "ZREVRANGE", "ZREVRANGEBYSCORE", "ZSCAN", "ZSCORE"),
        *("XLEN", "XPENDING", "XRANGE", "XREVRANGE"),
    }
)
_OVERWRITING_COMMANDS = frozenset({"GETSET", "HMSET", "HSET", "LSET", "MSET", "PSETEX", "SET", "SETEX", "ZADD"})
_MOVING_COMMANDS = frozenset({"BLMOVE", "BRPOPLPUSH", "LMOVE", "RENAME", "RENAMENX", "RPOPLPUSH", "SMOVE"})
_DELETING_COMMANDS = frozenset({"DEL", "GETDEL", "UNLINK"})
_SCRIPT_COMMANDS = frozenset({"EVAL", "EVALSHA", "FCALL"})
_OTHER_WRITING_COMMANDS = frozenset(
    {
        *("APPEND", "DECR", "DECRBY", "EXPIRE", "INCR", "INCRBY", "INCRBYFLOAT", "PERSIST", "PEXPIRE", "SETNX"),
        *("HDEL", "HINCRBY", "HINCRBYFLOAT", "HSETNX"),
        *("BLPOP", "BRPOP", "LINSERT", "LPOP", "LPUSH", "LREM", "LTRIM", "RPOP", "RPUSH"),
        *("SADD", "SPOP", "SREM"),
        *("BZPOPMAX", "BZPOPMIN", "ZINCRBY", "ZPOPMAX", "ZPOPMIN", "ZREM", "ZREMRANGEBYRANK", "ZREMRANGEBYSCORE"),
        *("XACK", "XADD", "XAUTOCLAIM", "XCLAIM", "XDEL", "XTRIM"),
    }
)
WRITING_COMMANDS = (
    _OVERWRITING_COMMANDS | _MOVING_COMMANDS | _DELETING_COMMANDS | _SCRIPT_COMMANDS | _OTHER_WRITING_COMMANDS
)
_COMMAND_BOUNDARIES = {"MULTI": Boundary.BEGIN, "EXEC": Boundary.COMMIT, "DISCARD": Boundary.ROLLBACK}


def _impact_of_command(words: tuple[str, ...]) -> Impact:
    name = words[0].upper()
    arguments = words[1:]
    key = frozenset(arguments[:1])
    if name in _COMMAND_BOUNDARIES:
        return Impact(boundary=_COMMAND_BOUNDARIES[name])
    if name in _READING_COMMANDS:
        return Impact(reads=frozenset(arguments) if name == "MGET" else key)
    if key and (name == "SETNX" or (name == "SET" and "NX" in map(str.upper, arguments[2:]))):
        return Impact(writes=key, acquires=arguments[0])
    if name in _DELETING_COMMANDS:
        return Impact(writes=frozenset(arguments), releases=frozenset(arguments))
    if name in _MOVING_COMMANDS:
        return Impact(writes=frozenset(arguments[:2]))
    if name in _SCRIPT_COMMANDS and len(arguments) > 1 and arguments[1].isdecimal():
        return Impact(writes=frozenset(arguments[2 : 2 + int(arguments[1])]))  # the keys that the script declares
    if name in _OVERWRITING_COMMANDS or name in _OTHER_WRITING_COMMANDS:
        return Impact(writes=key, overwrites=name in _OVERWRITING_COMMANDS)
    return Impact(is_unknown=name not in ("PING", "TIME", "UNWATCH", "WATCH"))


# Files


def _impact_of_file_operation(operation: FileOperation) -> Impact:  # noqa: C901 - one case for each action
    file = frozenset({operation.name})
    # Adding or removing a file also changes what a listing of its directory shows.
    entry = file | _directory_of(operation.name)
    destination = frozenset({operation.destination}) | _directory_of(operation.destination)
    match operation.action:
        case FileAction.STAT | FileAction.LIST | FileAction.READ:
            return Impact(reads=file)
        case FileAction.OVERWRITE | FileAction.TRUNCATE:
            return Impact(writes=entry, overwrites=True)
        case FileAction.UPDATE | FileAction.APPEND:
            return Impact(writes=file)
        case FileAction.CREATE:
            return Impact(writes=entry, acquires=operation.name)
        case FileAction.RENAME:
            return Impact(writes=entry | destination, overwrites=True, releases=file)
        case FileAction.LINK:
            return Impact(writes=destination, acquires=operation.destination)
        case FileAction.DELETE_DIRECTORY:  # code often tries this in vain, so it is no evidence of a write
            return Impact(releases=file)
        case FileAction.DELETE:
            return Impact(writes=entry, releases=file)
        case FileAction.LOCK:
            return Impact(acquires=operation.name)
        case FileAction.TRY_LOCK | FileAction.TRY_CREATE:
            return Impact(awaits=operation.name)
        case FileAction.UNLOCK:
            return Impact(releases=file)


def _directory_of(name: str) -> frozenset[str]:
    directory, _, _ = name.rpartition("/")
    return frozenset({directory} if directory else ())
