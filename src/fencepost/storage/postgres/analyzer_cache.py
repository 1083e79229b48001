"""Analyzes statements against a schema that the code under test may change."""

import re
import threading
from collections.abc import Mapping

from fencepost.postgres_proxy.session import ProxySession
from fencepost.storage.postgres.catalog import read_catalog
from fencepost.storage.postgres.connection import Query
from fencepost.storage.sql.analyzer import Analyzer
from fencepost.storage.sql.catalog import Catalog
from fencepost.storage.sql.effects import Effects

_MAY_BE_DDL = re.compile(r"(^|;|\*/|\$|\bbegin|\bthen)\s*(create|alter|drop)\s", re.IGNORECASE | re.MULTILINE)


class AnalyzerCache:
    """The catalog is read when it is first needed unless it is given, and again after each change."""

    def __init__(self, query: Query, generated_ids: Mapping[str, range] | None, catalog: Catalog | None = None) -> None:
        self._query = query
        self._generated_ids = generated_ids
        self._analyzer = None if catalog is None else Analyzer(catalog, generated_ids)
        self._is_outdated = False
        self._changers: set[ProxySession] = set()  # their changes are not committed, so the catalog does not show them
        self._lock = threading.Lock()

    def forget(self) -> None:
        with self._lock:
            self._is_outdated = True

    def note(self, session: ProxySession, sql: str, effects: Effects | None) -> None:
        """Take note of a statement that has completed. Without ``effects``, guess whether it has changed the schema."""
        changes_schema = effects.changes_schema if effects else bool(_MAY_BE_DDL.search(sql))
        with self._lock:
            if changes_schema:
                self._changers.add(session)
            if session in self._changers and not session.in_transaction:
                self._changers.remove(session)
                self._is_outdated = True

    def rolled_back(self, session: ProxySession) -> None:
        """Take note that a session has lost its changes, although it is still in a transaction."""
        with self._lock:
            self._changers.discard(session)

    def analyzer(self) -> Analyzer:
        """Return the analyzer for the next statement."""
        with self._lock:
            self._changers = {session for session in self._changers if not session.is_closed}
            if self._analyzer is None or self._is_outdated:
                catalog = read_catalog(self._query)
                self._is_outdated = False
                if self._analyzer is None or catalog != self._analyzer.catalog:  # otherwise keep what it has cached
                    self._analyzer = Analyzer(catalog, self._generated_ids)
            if self._changers:
                self._analyzer.distrust_catalog()
            else:
                self._analyzer.trust_catalog()
            return self._analyzer
