"""Makes untrusted text safe to show.

Error messages, SQL and return values come from the code under test. They may hold passwords, terminal escape
sequences, commands for a CI runner, or Markdown.
"""

import re
from collections.abc import Iterable

MASK = "***"
ELLIPSIS = "..."

# Up to the last "@", because people paste passwords without percent-encoding them.
_URL_PASSWORD = re.compile(r"""(?P<before>://[^\s/:@'"]*:)(?!\d+[/?])[^\s'"]+(?=@)""")
_QUERY_PASSWORD = re.compile(r"""(?P<before>[?&](?:ssl)?password=)[^\s&'"]+""")
_LINE_BREAK = re.compile(r"\s*[\r\n]\s*")
_MARKDOWN = re.compile(r"[\\`|<\[*]")

_secrets: dict[str, re.Pattern[str]] = {}


def add_secret(password: str) -> None:
    """Make ``redact`` hide this password outside of URLs as well."""
    if not password:
        return
    # Hiding every "postgres" or "test" would garble the report, and so reveal the password.
    is_ordinary_word = re.fullmatch(r"[a-z]+|\w{1,3}", password)
    before = r"(?i:password|auth)\W{1,6}" if is_ordinary_word else r"(?<![A-Za-z0-9])"
    _secrets[password] = re.compile(rf"(?P<before>{before}){re.escape(password)}(?![A-Za-z0-9])")


def redact(text: str) -> str:
    """Hide the password of every URL, and the passwords given to ``add_secret``."""
    for pattern in (_URL_PASSWORD, _QUERY_PASSWORD, *_secrets.values()):
        text = pattern.sub(rf"\g<before>{MASK}", text)
    return text


def one_line(text: str) -> str:
    """Return the text as a single printable line, without passwords."""
    return printable(_LINE_BREAK.sub(" ", text))


def printable(line: str) -> str:
    """Hide passwords, and escape whatever a terminal or a CI runner would obey.

    The escapes are Python's, so a string literal in a reproducer keeps its value.
    """
    line = redact(line)
    if not line.isprintable():
        line = "".join(char if char.isprintable() or char == "\t" else ascii(char)[1:-1] for char in line)
    if line.lstrip().startswith("::"):  # a workflow command of GitHub Actions
        line = line.replace(":", r"\x3a", 1)
    return re.sub(r"##(vso)?\[", r"##\1\\x5b", line)  # its older form, and that of Azure Pipelines


def printable_lines(lines: Iterable[str]) -> list[str]:
    """Apply ``printable`` to each line, after splitting those that contain line breaks."""
    return [printable(part) for line in lines for part in line.split("\n")]


def shorten(text: str, width: int) -> str:
    """Collapse whitespace, and cut the text to ``width`` characters with a visible mark."""
    text = " ".join(redact(text).split())  # first: half a URL would no longer be recognized
    if len(text) <= width:
        return text
    return text[: width - len(ELLIPSIS)] + ELLIPSIS


def counted(count: int, noun: str) -> str:
    """Return "1 line" or "2 lines"."""
    return f"1 {noun}" if count == 1 else f"{count:,} {noun}s"


def markdown_text(text: str) -> str:
    """Escape a line for a Markdown heading or table cell."""
    return _MARKDOWN.sub(r"\\\g<0>", one_line(text))


def markdown_code(lines: Iterable[str]) -> list[str]:
    """Put Python code in a fence that is longer than any run of backticks in the code."""
    code = list(lines)
    longest = max((len(run) for line in code for run in re.findall("`+", line)), default=0)
    fence = "`" * max(3, longest + 1)
    return [f"{fence}python", *code, fence]
