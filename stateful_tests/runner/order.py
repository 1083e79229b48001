"""The order of the tests. One bug often fails several, so those whose reports are clearer come first."""

FIRST = (
    "regressions/",
    "test_declarations.py",
    "test_client.py",  # it is short, and a process that has the other machine would keep it waiting
    "test_worker.py",
    "test_model.py",
    "properties/test_transactions.py",
    "test_chaos.py",
)


def rank_of(test_id: str) -> int:
    """Return a number to sort by. All other tests have the same one."""
    ranks = (rank for rank, path in enumerate(FIRST) if test_id.startswith(f"stateful_tests/{path}"))
    return next(ranks, len(FIRST))
