"""Makes untrusted text safe to show.

Error messages, SQL and return values come from the code under test. They may hold passwords, terminal escape
sequences, commands for a CI runner, or Markdown.
"""

import re
from collections.abc import Iterable, Sequence

MASK = "***"
ELLIPSIS = "..."
MIN_FENCE_LENGTH = 3  # the number of backticks around a code block in Markdown

# The password extends to the last "@", because people paste passwords without percent-encoding them. Digits that are
# followed by a path or a query are a port, as in http://host:8000/users/ann@example.com. The name of the user may
# contain "@", too.
_URL_PASSWORD = re.compile(r"""(?P<before>://[^\s/:\['"]*:)(?!\d+[/?])[^\s'"]+(?=@)""")
# A standalone reproducer embeds this file. Without the brackets around "=", masking it would change the next line.
_QUERY_PASSWORD = re.compile(r"""(?P<before>[?&](?:ssl)?password[=])[^\s&'"]+""")
_LINE_BREAK = re.compile(r"\s*[\r\n]\s*")
_MARKDOWN_SPECIAL = re.compile(r"[\\`|<\[*]")
_ORDINARY_WORD = re.compile(r"[a-z]+|\w{1,3}")
_BRACKET_COMMAND = re.compile(r"##(vso)?\[")  # a command for Azure Pipelines, or in the older form of GitHub Actions

# The pattern that finds each known password. This is deliberately global and only grows: no output of the process may
# show a password, whichever code prints it and however long after the password was used.
_secrets: dict[str, re.Pattern[str]] = {}


def add_secret(password: str) -> None:
    """Make ``redact`` hide this password outside of URLs as well."""
    if not password:
        return
    # Hiding every "postgres" or "test" would garble the report, and so reveal the password. An ordinary word is
    # therefore hidden only where it follows "password" or "auth".
    is_ordinary_word = _ORDINARY_WORD.fullmatch(password)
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
        line = "".join(_escape_character(character) for character in line)
    if line.lstrip().startswith("::"):  # a workflow command of GitHub Actions
        line = line.replace(":", r"\x3a", 1)
    return _BRACKET_COMMAND.sub(r"##\1\\x5b", line)


def _escape_character(character: str) -> str:
    if character.isprintable() or character == "\t":
        return character
    return ascii(character).strip("'")


def printable_lines(lines: Iterable[str]) -> list[str]:
    """Apply ``printable`` to each line, after splitting any line that contains line breaks."""
    return [printable(part) for line in lines for part in line.split("\n")]


def shorten(text: str, width: int) -> str:
    """Collapse whitespace, and truncate the text to ``width`` characters with a visible mark."""
    text = " ".join(redact(text).split())  # redact before truncating: half a URL would not be recognized
    if len(text) <= width:
        return text
    return text[: width - len(ELLIPSIS)] + ELLIPSIS


def indented(lines: Iterable[str]) -> list[str]:
    """Indent code that is printed below a message."""
    return [f"    {line}" for line in lines]


def counted(count: int, noun: str) -> str:
    """Return "1 line" or "2 lines"."""
    return f"1 {noun}" if count == 1 else f"{count:,} {noun}s"


def listed(words: Sequence[str]) -> str:
    """Return "a", "a and b" or "a, b and c"."""
    if len(words) < 2:
        return "".join(words)
    return f"{', '.join(words[:-1])} and {words[-1]}"


def markdown_text(text: str) -> str:
    """Escape a line for a Markdown heading or table cell."""
    return _MARKDOWN_SPECIAL.sub(r"\\\g<0>", one_line(text))


def markdown_code(lines: Iterable[str], language: str = "python") -> list[str]:
    """Put code in a fence that is longer than any run of backticks in the code."""
    code = list(lines)
    longest = max((len(run) for line in code for run in re.findall("`+", line)), default=0)
    fence = "`" * max(MIN_FENCE_LENGTH, longest + 1)
    return [f"{fence}{language}", *code, fence]
