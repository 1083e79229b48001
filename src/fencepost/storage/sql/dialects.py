"""The differences between the SQL of the supported databases. Another database needs another ``Dialect``."""

import re
import string
from dataclasses import dataclass

_LOWER_CASE = str.maketrans(string.ascii_uppercase, string.ascii_lowercase)


def lower(name: str) -> str:
    """Fold a name as the databases do, which leave letters outside of ASCII alone."""
    return name.translate(_LOWER_CASE)


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Dialect:
    name: str
    """Its name in sqlglot."""
    ignores_case: bool
    """Whether even quoted names match regardless of case."""
    quoted_name: str
    """A regular expression, like the next five."""
    special_string: str
    """A literal other than a plain string or a number. Its value is never used."""
    parameter: str
    operator_character: str
    line_comment: str
    block_comment: str
    locks_table_for_index: bool
    """Whether ``CREATE INDEX IF NOT EXISTS`` keeps writers out even if the index exists."""
    schema_tables: re.Pattern[str]
    """The system tables that only DDL changes. Any other system table is opaque."""
    opaque_functions: re.Pattern[str]
    """The built-in functions that access the database."""

    def fold(self, name: str) -> str:
        """Return the spelling under which a quoted or a stored name is looked up."""
        return lower(name) if self.ignores_case else name


_HARMLESS_PG_FUNCTIONS = (
    r"pg_(backend_pid|typeof|sleep\w*|get_\w+|\w+_is_visible|is_in_recovery|encoding_to_char|column_size"
    r"|(try_)?advisory_\w+)"
)

POSTGRES = Dialect(
    name="postgres",
    ignores_case=False,
    quoted_name=r'"(?:[^"]+|"")++"',
    special_string=r"[eE]'(?:[^'\\]|\\.|'')*'|[bBxXnN]'[^']*'|\$(?P<tag>(?:[^\W\d]\w*)?)\$.*?\$(?P=tag)\$",
    parameter=r"\$\d+",
    operator_character=r"[-+*/<>=~!@#%^&|?]",
    line_comment=r"--[^\r\n]*",
    block_comment=r"/\*(?:(?!/\*).)*?\*/",  # they nest, so one that contains another is not understood
    locks_table_for_index=True,
    schema_tables=re.compile(
        r"information_schema\.\w+|(pg_catalog\.)?pg_(am|attrdef|attribute|class|collation|constraint|database"
        r"|description|enum|extension|index|indexes|namespace|opclass|proc|range|settings|tables|type|views)"
    ),
    opaque_functions=re.compile(
        rf"(?!{_HARMLESS_PG_FUNCTIONS}$)pg_\w+|txid_\w+|lo_\w+|loread|lowrite|\w+_to_xml\w*|ts_stat|ts_rewrite"
        r"|currtid2"
    ),
)

SQLITE = Dialect(
    name="sqlite",
    ignores_case=True,
    quoted_name=r'"(?:[^"]|"")+"|`(?:[^`]|``)+`|\[[^\]]+\]',
    special_string=r"[xX]'[^']*'",
    parameter=r"\?\d*|[:@$]\w+",
    operator_character=r"[-+*/<>=~!%&|]",
    line_comment=r"--[^\n]*",
    block_comment=r"/\*.*?(?:\*/|\Z)",
    locks_table_for_index=False,
    schema_tables=re.compile(r"(main\.)?sqlite_(master|schema)"),
    opaque_functions=re.compile(r"load_extension|pragma_\w+"),
)
