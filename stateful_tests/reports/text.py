"""Makes text safe to print."""


def escaped(text: str) -> str:
    """Escape control characters. A report quotes the code under test, which must not control the terminal."""
    return "".join(each if each.isprintable() or each == "\n" else ascii(each)[1:-1] for each in text)
