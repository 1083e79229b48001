"""Quotes names and strings as standard SQL does, which suits both PostgreSQL and SQLite."""


def identifier(*parts: str) -> str:
    """Quote a name, which may be qualified."""
    return ".".join('"' + part.replace('"', '""') + '"' for part in parts)


def string_literal(text: str) -> str:
    """Quote a string, in which a backslash has no special meaning."""
    return "'" + text.replace("'", "''") + "'"
