"""The programs on which Fencepost is tested: a check file for each, with a header that says what its checks find."""

from pathlib import Path

from tests.corpus.headers import BLOCK

CORPUS = Path(__file__).parent


def source_of(name: str) -> str:
    """Return a program without its header, such as ``calls/transfer``, for a test that needs a file of its own."""
    return BLOCK.sub("", (CORPUS / f"{name}.py").read_text())
