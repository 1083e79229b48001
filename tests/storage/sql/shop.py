"""A catalog for the tests of the analyzer, and a notation for regions."""

from collections.abc import Iterable

from fencepost.schedules.footprints import Region
from fencepost.storage.sql.analyzer import Analyzer
from fencepost.storage.sql.catalog import Catalog, Column, Comparison, ForeignKey, Table, UniqueKey
from fencepost.storage.sql.dialects import POSTGRES

GENERATED_IDS = range(7_000, 8_000)


def integer(name: str, sequence: str | None = None) -> Column:
    return Column(name, Comparison.INTEGER, sequence=sequence, is_nullable=name != "id")


def text(name: str) -> Column:
    return Column(name, Comparison.TEXT)


_ID = UniqueKey(("id",))
_TABLES = (
    Table(
        name="item",
        schema="public",
        columns=(integer("id"), integer("kind"), integer("stock"), text("name"), Column("price")),
        unique_keys=(_ID,),
        indexes=frozenset({"item_kind"}),
    ),
    Table(
        name="sale",
        schema="public",
        columns=(integer("id", "public.sale_seq"), text("code"), integer("total"), Column("token", Comparison.UUID)),
        unique_keys=(_ID, UniqueKey(("code",))),
    ),
    Table(
        name="line",
        schema="public",
        columns=(integer("id", "public.line_seq"), integer("sale_id"), integer("item_id"), integer("amount")),
        unique_keys=(_ID,),
        foreign_keys=(
            ForeignKey(("sale_id",), "sale", ("id",)),
            ForeignKey(("item_id",), "item", ("id",), cascades=False),
        ),
    ),
    Table(
        name="seat",
        schema="public",
        columns=(integer("id"), integer("place"), integer("taken")),
        unique_keys=(_ID, UniqueKey(("place",), is_exact=False)),
    ),
    Table(name="credit", schema="public", columns=(integer("id", "public.entry_seq"), integer("amount"))),
    Table(name="debit", schema="public", columns=(integer("id", "public.entry_seq"), integer("amount"))),
    Table(name="Mixed", schema="public", columns=(integer("Id"), integer("id"))),
    Table(name="audited", schema="public", columns=(integer("id"),), has_opaque_writes=True),
    Table(name="secret", schema="public", columns=(integer("id"),), is_opaque=True),
    Table(name="hidden", schema="public", columns=(integer("id"),)),
)
_TENANTS = {f"{schema}.user": Table(name="user", schema=schema, columns=(integer("id"),)) for schema in ("a", "b")}

CATALOG = Catalog(
    POSTGRES,
    {table.name: table for table in _TABLES} | _TENANTS,
    views=frozenset({"report", "hidden"}),
    functions=frozenset({"restock"}),
    operators=frozenset({"<~>", "checked"}),
)


def shop_analyzer() -> Analyzer:
    return Analyzer(CATALOG, dict.fromkeys(("public.sale_seq", "public.line_seq", "public.entry_seq"), GENERATED_IDS))


def show(regions: Iterable[Region]) -> str:
    """Return regions as in ``item[id=1] sale``."""
    return " ".join(sorted(map(_show, regions)))


def _show(region: Region) -> str:
    name = region.name.strip("()").removeprefix("sequence ")
    where = ",".join(f"{column}={value}" for column, value in sorted(region.where) if column != "(mode)")
    return f"{name}[{where}]" if where else name
