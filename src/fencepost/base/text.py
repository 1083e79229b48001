"""Makes untrusted text safe to show.

Error messages, SQL and return values come from the code under test. They may hold passwords, terminal escape
sequences, commands for a CI runner, or Markdown.
"""

import html
import json
import os
import re
from collections.abc import Iterable, Sequence
from urllib.parse import quote, quote_plus, unquote

from fencepost.base.effect_calls import UNRECORDED_NAME

MASK = "***"
ELLIPSIS = "..."
MIN_FENCE_LENGTH = 3  # the number of backticks around a code block in Markdown
MIN_VARIABLE_LENGTH = 6  # a shorter value would turn up by chance
UNMISTAKABLE_LENGTH = 16  # this much of a secret does not, even within a longer word

SECRET_NAME = re.compile(
    rf"{UNRECORDED_NAME.pattern}|passphrase|(access|private|session|signing|encryption).?key"
    r"|(^|[_.])(pin|otp|pwd|dsn)$",
    re.IGNORECASE,
)
"""The name of a column, a key, a parameter or an environment variable whose value is not shown."""
NO_SECRET = re.compile(r"\d{4}-\d\d-\d\d.*|true|false|none|-?\d+\.\d+", re.IGNORECASE)
"""As in ``password_changed_at``."""

# The name of a variable says what it holds with its last word. TOKEN_TTL or SORT_KEY may well be a mere setting.
_SURELY_SECRET = re.compile(rf"(?:{SECRET_NAME.pattern}|_pass)(?:_?key)?$", re.IGNORECASE)
_PERHAPS_SECRET = re.compile(rf"{SECRET_NAME.pattern}|_(key|auth)$", re.IGNORECASE)
_START_OF_WORD = r"(?<![A-Za-z0-9])|\\[nrt]|(?:\\x|%)\w\w"  # also after an escape, such as %20
_START_OF_SECRET_STRING = rf"""(?i:{SECRET_NAME.pattern})\w*['"]?\s*[=:]\s*b?['"]"""  # a name in code must stay
_READABLE_WORD = re.compile(r"\d+[a-z]{0,2}|(?:[a-z]{1,15}|[A-Z]{1,15})?(?:[A-Z][a-z]{2,15})*\d{0,3}")

# The password extends to the last "@", because people paste passwords without percent-encoding them. Digits that are
# followed by a path or a query are a port, as in http://host:8000/users/ann@example.com. The name of the user may
# contain "@", too.
_URL_PASSWORD = re.compile(r"""(?P<before>://[^\s/:\['"]*:)(?!\d+[/?])[^\s'"]+(?=@)""")
# A standalone reproducer embeds this file. Without the brackets around "=", masking it would change the next line.
_QUERY_PASSWORD = re.compile(r"""(?P<before>[?&](?:ssl)?password[=])[^\s&'"]+""")
_LINE_BREAK = re.compile(r"\s*[\r\n]\s*")
_MARKDOWN_SPECIAL = re.compile(r"[\\`|<\[*]")
_ORDINARY_WORD = re.compile(r"[a-z_]{1,10}|\w{1,3}")
_BRACKET_COMMAND = re.compile(r"##(vso)?\[")  # a command for Azure Pipelines, or in the older form of GitHub Actions

# Each spelling of each known secret, with the patterns for what may precede it. This is deliberately global and only
# grows: no output of the process may show a secret, whichever code prints it and however long after it was used.
_secrets: dict[str, set[str]] = {}
_known_environment: dict[object, object] = {}


def add_secret(password: str, *, word_after: str = r"(?i:password|auth)\W{1,6}") -> None:
    """Make ``redact`` hide this password outside of URLs as well."""
    if not password:
        return
    # Hiding every "postgres" or "test" would garble the report, and so reveal the password. An ordinary word is
    # therefore hidden only where it follows ``word_after``.
    before = word_after if _ORDINARY_WORD.fullmatch(password) else _START_OF_WORD
    for once in _spellings(password):
        for twice in _spellings(once):  # such as the repr of a JSON document
            _secrets.setdefault(twice, set()).add(before)


def _spellings(secret: str) -> set[str]:
    """Return the forms that a secret may have by the time that it is shown."""
    data = secret.encode(errors="surrogateescape")
    return {
        secret,
        " ".join(secret.split()) or secret,
        repr(secret)[1:-1],
        repr(f'"{secret}')[2:-1],  # next to a double quote, repr escapes the single ones
        repr(data)[2:-1],
        json.dumps(secret)[1:-1],
        secret.replace("'", "''"),  # SQL
        html.escape(secret),
        quote(data),
        quote(data, safe=""),
        quote_plus(data),
    }


def secret_variables() -> dict[str, str]:
    """Return the environment variables that hold a secret."""
    return {name: value for name, value in os.environ.copy().items() if _is_secret_variable(name, value)}


def _is_secret_variable(name: str, value: str) -> bool:
    if len(value) < MIN_VARIABLE_LENGTH or NO_SECRET.fullmatch(value) or name == "PWD":
        return False
    is_secret = _SURELY_SECRET.search(name) or (_PERHAPS_SECRET.search(name) and not _is_readable(value))
    return bool(is_secret) and not (os.path.isabs(value) and os.path.exists(value))


def _is_readable(text: str) -> bool:
    """Return whether a text consists of words and numbers, as "us-east-1" and "app.TokenBackend" do."""
    return all(map(_READABLE_WORD.fullmatch, re.split(r"[\W_]+", text)))


def add_secret_variables() -> None:
    """Make ``redact`` hide the present values of the secret variables, even after they have been removed."""
    # Decoding all variables for each line of output would be slow, so compare the private dict behind them.
    environment = dict(getattr(os.environ, "_data", os.environ))
    if environment == _known_environment:
        return
    for value in secret_variables().values():
        add_secret_value(value)
    _known_environment.clear()
    _known_environment.update(environment)


def add_secret_value(value: str) -> None:
    """Make ``redact`` hide the value of a secret variable."""
    url = _URL_PASSWORD.search(value)  # the rest of such a URL is no secret, and helps the reader
    add_secret(unquote(url[0].removeprefix(url["before"])) if url else value, word_after=_START_OF_SECRET_STRING)


def redact(text: str) -> str:
    """Hide the password of every URL, and the secrets."""
    text = without_secrets(text)
    for pattern in (_URL_PASSWORD, _QUERY_PASSWORD):
        text = pattern.sub(rf"\g<before>{MASK}", text)
    return text


def without_secrets(text: str) -> str:
    """Hide the values of the secret environment variables, and the passwords given to ``add_secret``."""
    add_secret_variables()  # the code under test may set one at any time, as from a .env file
    found = [secret for secret in _secrets.copy() if secret[:UNMISTAKABLE_LENGTH] in text]
    for secret in sorted(found, key=lambda secret: (-len(secret), secret)):  # one may be a part of another
        if len(secret) >= UNMISTAKABLE_LENGTH:
            text = text.replace(secret, MASK)
        else:
            before = "|".join(sorted(_secrets[secret]))
            text = re.sub(rf"(?P<before>{before}){re.escape(secret)}(?![A-Za-z0-9])", rf"\g<before>{MASK}", text)
    # A driver, a server or the code under test may have cut a secret off.
    while beginning := max((_beginning_in(text, secret) for secret in found), key=len, default=""):
        text = text.replace(beginning, MASK)
    return text


def holds_secret(content: bytes) -> bool:
    """Return whether a file has something that ``without_secrets`` would hide."""
    text = content.decode(errors="surrogateescape")
    return without_secrets(text) != text


def _beginning_in(text: str, secret: str) -> str:
    """Return the longest beginning of a secret that occurs in a text, or "" if that could be something else."""
    length = 0
    while length < len(secret) and secret[: length + 1] in text:
        length += 1
    return secret[:length] if length >= UNMISTAKABLE_LENGTH and not _is_readable(secret[:length]) else ""


def one_line(text: str) -> str:
    """Return the text as a single printable line, without passwords."""
    return printable(_LINE_BREAK.sub(" ", without_secrets(text)))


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
    return [printable(part) for line in lines for part in without_secrets(line).split("\n")]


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
