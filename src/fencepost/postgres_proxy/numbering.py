"""Which exchanges with PostgreSQL are counted, so that a check and its reproducer mean the same by a number."""

import re

from fencepost.postgres_proxy.exchange import Exchange

SINGLE_QUERY = re.compile(
    r"(\s|\(|--[^\n]*\n|/\*([^*]|\*(?!/))*\*/)*(select|insert|update|delete|merge|with)\b[^;]*(;\s*)?", re.IGNORECASE
)


def is_statement(exchange: Exchange) -> bool:
    """Return whether an exchange belongs to a statement of the client. The first exchange of each is counted.

    Whether a driver deallocates its prepared statements depends on the age of the connection, so that does not count.
    """
    return not exchange.is_automatic_commit and not exchange.sql.startswith("DEALLOCATE ")


def commits_automatically(exchange: Exchange) -> bool:
    """Return whether an exchange that is about to be sent can be split from its commit. That is counted, too."""
    return exchange.executes and not exchange.session.in_transaction and bool(SINGLE_QUERY.fullmatch(exchange.sql))


def completes_statement(exchange: Exchange) -> bool:
    """Wait for the response, and return whether its statement has had its full effect. That is the response to lose.

    In a pipeline, the automatic commit may follow in another exchange.
    """
    exchange.wait()
    return exchange.executes and not exchange.session.in_implicit_transaction
