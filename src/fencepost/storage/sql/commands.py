"""Recognizes the commands that only concern a transaction or a session. That needs neither a parser nor a catalog."""

import re
from collections.abc import Sequence
from dataclasses import replace

from fencepost.storage.sql.dialects import lower
from fencepost.storage.sql.effects import Control, ControlVerb, Effects, Isolation
from fencepost.storage.sql.tokens import Token, TokenKind

_LEVEL = re.compile(r"read\s+uncommitted|read\s+committed|repeatable\s+read|serializable")
_UNLOCK_ALL = Control(ControlVerb.UNLOCK_ALL)
_RESET_ISOLATION = Control(ControlVerb.SET_DEFAULT_ISOLATION)
_COMPUTED = Token(TokenKind.UNKNOWN_VALUE, "")
_CONNECTION_PRAGMAS = frozenset(
    {
        *("automatic_index", "busy_timeout", "cache_size", "cache_spill", "case_sensitive_like", "cell_size_check"),
        *("checkpoint_fullfsync", "compile_options", "database_list", "defer_foreign_keys", "foreign_keys"),
        *("fullfsync", "journal_size_limit", "legacy_alter_table", "mmap_size", "query_only", "read_uncommitted"),
        *("recursive_triggers", "secure_delete", "synchronous", "temp_store", "trusted_schema", "wal_autocheckpoint"),
    }
)
_LONGEST_COMMAND = 40
"""The number of tokens after which no command has anything of interest."""


def command_effects(tokens: Sequence[Token]) -> Effects | None:
    """Return the effects of a command that touches no table, or None for any other statement."""
    if tokens[0].kind is not TokenKind.WORD:
        return None
    words = [lower(token.text) for token in tokens[:_LONGEST_COMMAND]]
    controls = _transaction_controls(words)
    if controls is None:
        controls = _session_controls(words)
    if controls is None:
        return None
    is_setting = words[0] in ("set", "reset")
    return Effects(controls=tuple(controls), outlasts_discard=is_setting and any(map(_outlasts_discard, tokens[1:4])))


def configuration_effects(tokens: Sequence[Token], effects: Effects) -> Effects:
    """Add to the effects of a query what its calls of ``set_config`` do."""
    calls = zip(tokens, tokens[2:], tokens[3:], strict=False)
    settings = [
        argument if following.text in (",", "::") else _COMPUTED
        for function, argument, following in calls
        if function.text == "set_config"
    ]
    if any(setting.kind is not TokenKind.STRING or _outlasts_discard(setting) for setting in settings):
        effects = replace(effects, outlasts_discard=True)
    if any(setting.kind is not TokenKind.STRING or "isolation" in lower(setting.text) for setting in settings):
        verbs = (ControlVerb.SET_ISOLATION, ControlVerb.SET_DEFAULT_ISOLATION)
        return replace(effects, controls=tuple(Control(verb, Isolation.SERIALIZABLE) for verb in verbs))
    if all(setting.text == "jit" for setting in settings):  # asyncpg turns it off while it looks up types
        return replace(effects, is_introspection=effects.is_local)
    return effects


def _outlasts_discard(name: Token) -> bool:
    """Take a part of the name of a setting. A custom one has a dot, and stays defined. The seed cannot be reset."""
    return "." in name.text or lower(name.text) == "seed"


def _transaction_controls(words: list[str]) -> list[Control] | None:
    match words:
        case ["begin", "immediate", *_]:
            return [Control(ControlVerb.BEGIN_IMMEDIATE)]
        case ["begin", "exclusive", *_]:
            return [Control(ControlVerb.BEGIN_EXCLUSIVE)]
        case ["begin", *_] | ["start", "transaction", *_]:
            return [Control(ControlVerb.BEGIN, _level(words))]
        case ["commit" | "rollback", "prepared", *_]:
            return None
        case ["rollback", *rest] if "to" in rest:
            return [Control(ControlVerb.ROLLBACK_TO)]
        case ["commit" | "end", *rest]:
            return [Control(ControlVerb.COMMIT, chains=rest[-2:] == ["and", "chain"])]
        case ["rollback" | "abort", *rest]:
            return [Control(ControlVerb.ROLLBACK, chains=rest[-2:] == ["and", "chain"])]
        case ["savepoint", *_]:
            return [Control(ControlVerb.SAVEPOINT)]
        case ["release", *_]:
            return [Control(ControlVerb.RELEASE)]
    return None


def _session_controls(words: list[str]) -> list[Control] | None:
    match words:
        case ["set", "local", "default_transaction_isolation", *_]:  # it is undone before the next transaction
            return []
        case ["set", "local" | "session", *rest] | ["set", *rest]:
            return _setting(rest)
        case ["reset", "all" | "default_transaction_isolation"]:
            return [_RESET_ISOLATION]
        case ["discard", "all"]:
            return [_RESET_ISOLATION, _UNLOCK_ALL]
        case ["select", "pg_advisory_unlock_all", "(", ")"]:
            return [_UNLOCK_ALL]
        case ["fetch" | "move", *_]:
            return [Control(ControlVerb.FETCH)]
        case ["reset" | "discard" | "show" | "deallocate" | "close" | "unlisten", *_]:
            return []
        case ["pragma", _, ".", name, *_] | ["pragma", name, *_] if name in _CONNECTION_PRAGMAS:
            return []
    return None


def _setting(words: list[str]) -> list[Control] | None:
    level = _level(words)
    match words:
        case ["constraints", *_] | ["transaction", "snapshot", *_]:
            return None
        case ["default_transaction_isolation", _, "default"]:
            return [_RESET_ISOLATION]
        case ["default_transaction_isolation", *_]:  # the strictest level has the largest footprints
            return [Control(ControlVerb.SET_DEFAULT_ISOLATION, level or Isolation.SERIALIZABLE)]
        case ["transaction_isolation", *_]:
            return [Control(ControlVerb.SET_ISOLATION, level or Isolation.SERIALIZABLE)]
        case ["characteristics", *_] | ["session", "characteristics", *_] if level:
            return [Control(ControlVerb.SET_DEFAULT_ISOLATION, level)]
        case ["transaction", *_] if level:
            return [Control(ControlVerb.SET_ISOLATION, level)]
    return []


def _level(words: list[str]) -> Isolation | None:
    levels = _LEVEL.findall(" ".join(words))
    return Isolation.parse(levels[-1]) if levels else None
