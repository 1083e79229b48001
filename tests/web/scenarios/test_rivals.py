"""Who makes a request, what their twin gets, and which number is lowered. None of this needs a database."""

import random
import uuid
from dataclasses import replace

import pytest

from fencepost.races.observations import TableRow
from fencepost.storage.sql.analyzer import Analyzer
from fencepost.storage.sql.catalog import Catalog, Column, Comparison, ForeignKey, Table, UniqueKey
from fencepost.storage.sql.dialects import POSTGRES
from fencepost.web.scenarios.rivals.history import Growth, plan_histories
from fencepost.web.scenarios.rivals.rows import RowGraph, Usage
from fencepost.web.scenarios.rivals.scarcity import MAX_GUESSES, guess_scarcities
from fencepost.web.scenarios.rivals.twins import make_twin
from fencepost.web.scenarios.rivals.users import evidently_owns, presumably_owns, requesting_user

TYPES = dict.fromkeys(["name", "email", "password", "key", "session_key"], Comparison.TEXT) | {"uuid": Comparison.UUID}


def table(name, columns, unique=(), **parents):
    """The first column is the primary key. Each keyword is a column that refers to the id of a table."""
    names = columns.split()
    return Table(
        name=name,
        columns=tuple(Column(each, TYPES.get(each, Comparison.INTEGER)) for each in names),
        unique_keys=tuple(UniqueKey(tuple(key.split())) for key in [names[0], *unique]),
        foreign_keys=tuple(ForeignKey((column,), parent, ("id",)) for column, parent in parents.items()),
    )


TABLES = {
    each.name: each
    for each in [
        table("logins", "id email password"),
        table("django_session", "session_key"),
        table("tokens", "key user_id", user_id="logins"),
        table("products", "id seller_id price weight stock sold", seller_id="logins"),
        table("carts", "id owner_id", owner_id="logins"),
        table("lines", "id cart_id product_id quantity", cart_id="carts", product_id="products"),
        table("claims", "id user_id product_id", ["product_id"], user_id="logins", product_id="products"),
    ]
}


def row(name, *values):
    return TableRow(name, tuple(None if value is None else str(value) for value in values))


def rows_of(tables, found):
    return RowGraph(tables, {name: [each.values for each in found if each.table == name] for name in tables})


def usage_of(*statements, tables=TABLES, **changes):
    analyzer = Analyzer(Catalog(POSTGRES, tables))
    return Usage(statements=[analyzer.effects(sql) for sql in statements], **changes)


ADA, BOB = row("logins", 1, "ada@example.com", "x"), row("logins", 2, "bob@example.com", "x")
SESSION, TOKEN = row("django_session", "s1"), row("tokens", "beef", 1)
PRODUCT = row("products", 1, 1, 30, 500, 10, 4)
CART, LINE, GUEST_CART = row("carts", 1, 1), row("lines", 1, 1, 1, 2), row("carts", 2, None)
SHOP = rows_of(TABLES, [ADA, BOB, SESSION, TOKEN, PRODUCT, CART, GUEST_CART, LINE, row("claims", 1, 1, 1)])
READ_PRODUCT = "SELECT * FROM products WHERE id = 1"


@pytest.mark.parametrize(
    ("statements", "user"),
    [
        (["SELECT * FROM django_session WHERE session_key = 's1'", "SELECT * FROM logins WHERE id = 2"], BOB),
        (["SELECT * FROM logins WHERE email = 'bob@example.com'", "SELECT * FROM logins WHERE id = 1"], BOB),
        (["SELECT * FROM tokens JOIN logins ON user_id = id WHERE key = 'beef'"], ADA),
        ([READ_PRODUCT, "SELECT * FROM carts WHERE owner_id = 2"], BOB),
        (["SELECT * FROM carts WHERE id = 2"], GUEST_CART),
        ([READ_PRODUCT, "SELECT * FROM logins"], None),
    ],
)
def test_the_user_is_the_one_whom_the_request_names(statements, user):
    assert requesting_user(SHOP, usage_of(*statements)) == user


def test_a_user_who_is_stored_goes_before_one_who_is_only_read_later():
    statements = [READ_PRODUCT, "SELECT * FROM logins WHERE id = 1", "INSERT INTO carts VALUES (3, 2)"]
    assert requesting_user(SHOP, usage_of(*statements, inserted=[row("carts", 3, 2)])) == BOB


def test_a_twin_gets_what_is_personal_but_not_what_is_for_sale_or_exclusive():
    usage = usage_of(
        "SELECT * FROM django_session WHERE session_key = 's1'",
        "SELECT * FROM tokens, lines, claims",
        READ_PRODUCT,
        changed={PRODUCT: row("products", 1, 1, 30, 500, 8, 4), CART: None},
    )
    twin = make_twin(SHOP, usage, ADA, presumably_owns(usage))
    assert set(twin.copies) == {
        row("logins", 3, "adb@example.com", "x"),
        row("django_session", "s0"),
        row("tokens", "beea", 3),
        row("carts", 3, 3),
        row("lines", 2, 3, 1, 2),
    }
    assert twin.contended_tables(SHOP, usage) == {"products"}
    assert make_twin(SHOP, usage, ADA, evidently_owns(SHOP, usage)).originals == {ADA, SESSION, TOKEN}


def test_names_are_swapped_before_ids_and_wherever_a_shared_row_has_them():
    tables = TABLES | {"notes": table("notes", "id email writer_id cart_id", cart_id="carts")}

    def swapped(*notes):
        rows = rows_of(tables, [ADA, CART, *notes])
        usage = usage_of("SELECT * FROM carts WHERE owner_id = 1", "SELECT * FROM notes", tables=tables)
        swaps = make_twin(rows, usage, ADA, presumably_owns(usage)).swaps
        found = [swap.inverse.keys() & {"logins.email", "notes.email", "carts.owner_id"} for swap in swaps]
        return list(filter(None, found))

    shared, own = row("notes", 1, "ada@example.com", 7, None), row("notes", 2, "ada@example.com", 7, 1)
    assert swapped() == swapped(own) == [{"logins.email"}, {"logins.email", "carts.owner_id"}]
    assert swapped(shared)[0] == {"logins.email", "notes.email"}
    assert swapped(shared, own)[-1] == {"carts.owner_id"}
    assert swapped(row("notes", 1, None, 1, None)) == [{"logins.email"}]


def test_a_copy_gets_an_id_of_its_own_even_if_that_is_only_a_part_of_its_key():
    ratings = replace(table("ratings", "id user_id", user_id="logins"), unique_keys=(UniqueKey(("id", "user_id")),))
    tables = TABLES | {"ratings": ratings}
    usage = usage_of("SELECT * FROM ratings WHERE id = 5", tables=tables)
    twin = make_twin(rows_of(tables, [ADA, row("ratings", 5, 1)]), usage, ADA, presumably_owns(usage))
    assert row("ratings", 6, 2) in twin.copies


def test_a_twin_that_saves_a_shared_row_does_not_become_its_seller():
    def translates_seller(**changes):
        usage = usage_of(READ_PRODUCT, **changes)
        return "products.seller_id" in make_twin(SHOP, usage, ADA, presumably_owns(usage)).translation

    assert not translates_seller(changed={PRODUCT: row("products", 1, 1, 30, 500, 8, 4)})
    assert translates_seller(inserted=[row("products", 2, 1, 30, 500, 8, 4)])


@pytest.mark.parametrize(
    ("query", "contended"),
    [
        ("SELECT count(*) FROM lines WHERE product_id = 1", {"lines"}),
        ("SELECT count(*) FROM lines WHERE product_id = 2", set()),
        ("SELECT count(*) FROM lines WHERE product_id = 1 AND cart_id = 1", set()),
        (READ_PRODUCT, set()),
    ],
)
def test_a_new_row_is_contended_only_if_the_other_user_would_see_it(query, contended):
    usage = usage_of(query, "INSERT INTO lines VALUES (2, 1, 1, 1)", inserted=[row("lines", 2, 1, 1, 1)])
    assert make_twin(SHOP, usage, ADA, presumably_owns(usage)).contended_tables(SHOP, usage) == contended


@pytest.mark.parametrize(("product", "contended"), [(None, {"lines"}), (1, set())])
def test_an_own_row_is_contended_if_it_joins_a_shared_one(product, contended):
    before = row("lines", 1, 1, product, 1)
    rows = rows_of(TABLES, [ADA, CART, PRODUCT, before])
    usage = usage_of("SELECT * FROM products JOIN lines ON product_id = products.id", changed={before: LINE})
    assert make_twin(rows, usage, ADA, presumably_owns(usage)).contended_tables(rows, usage) == contended


def test_a_lock_on_the_user_is_ambiguous_after_reading_a_shared_row_of_that_user():
    def ambiguous_table(*statements):
        usage = usage_of(*statements)
        return make_twin(SHOP, usage, ADA, presumably_owns(usage)).ambiguous_table(SHOP, usage)

    lock = "SELECT * FROM logins WHERE id = 1 FOR UPDATE"
    assert ambiguous_table(READ_PRODUCT, lock) == "products"
    assert ambiguous_table(lock, READ_PRODUCT) is None
    assert ambiguous_table("SELECT * FROM carts WHERE id = 1", lock) is None


def random_database(generator):
    """Return tables that refer to each other in any way, and rows that satisfy their constraints."""
    tables = {"users": table("users", "id name uuid", ["name", "uuid"])}
    found = [row("users", id_, name, uuid.UUID(int=id_)) for id_, name in enumerate(["", "a", "B", "a@b.c"], 1)]
    for name in ("t1", "t2", "t3", "t4"):
        parents = {"one": generator.choice(list(tables)), "other": generator.choice([*tables, name])}
        unique = generator.sample(["one", "other", "name", "one other", "other name"], generator.randint(0, 2))
        tables[name] = table(name, "id one other name", unique, **parents)
        for id_ in range(1, 7):
            ids = [[each.values[0] for each in found if each.table == parent] for parent in parents.values()]
            new = row(name, id_, *(generator.choice([*each, None]) for each in ids), generator.choice("aAb9_"))
            if not violations(rows_of(tables, [*found, new])):
                found.append(new)
    return rows_of(tables, found)


def violations(rows):
    found = []
    for name, each in rows.tables.items():
        for key in each.unique_keys:
            values = [rows.values(one, key.columns) for one in rows.of(name)]
            found += [(name, key) for value in values if None not in value and values.count(value) > 1]
        for key in each.foreign_keys:
            ids = {rows.values(parent, key.parent_columns) for parent in rows.of(key.parent)} | {(None,)}
            found += [(name, key) for one in rows.of(name) if rows.values(one, key.columns) not in ids]
    return found


def test_a_twin_keeps_all_constraints_and_refers_to_nothing_of_the_original():
    sizes = []
    for seed in range(150):
        generator = random.Random(seed)
        rows = random_database(generator)
        user = generator.choice(rows.of("users"))
        touched = generator.sample(sorted(rows.tables), 3)
        usage = usage_of(*(f"SELECT * FROM {name}" for name in touched), tables=rows.tables)
        twin = make_twin(rows, usage, user, presumably_owns(usage))
        both = rows.with_added(twin.copies)
        assert violations(both) == [], seed
        assert len(twin.copies) == len(twin.originals), seed
        assert not {parent for copy in twin.copies for _, parent in both.parents(copy)} & twin.originals, seed
        assert uuid.UUID(both.cells(twin.copies[0])["uuid"]) != uuid.UUID(rows.cells(user)["uuid"]), seed
        sizes.append(len(twin.copies))
    assert max(sizes) > 8


def guesses(*statements, rows=SHOP, private=(), **changes):
    usage = usage_of(*statements, tables=rows.tables, **changes)
    return [str(guess) for guess in guess_scarcities(rows, usage, private)]


def test_a_number_that_falls_is_set_to_what_one_request_takes():
    changed = {PRODUCT: row("products", 1, 1, 30, 500, 8, 4)}
    assert guesses(READ_PRODUCT, changed=changed) == ["products.stock set to 2"]
    assert guesses(READ_PRODUCT, changed=changed, private=[PRODUCT]) == []
    assert guesses("UPDATE products SET stock = stock - 2 WHERE stock >= 2", changed=changed) == []


def test_a_number_that_rises_becomes_the_limit_and_a_likely_name_goes_first():
    changed = {PRODUCT: row("products", 1, 1, 30, 500, 10, 5)}
    expected = ["products.stock set to 5", "products.weight set to 5", "products.price set to 5"]
    assert guesses(READ_PRODUCT, changed=changed) == expected


def test_the_count_or_the_sum_of_children_becomes_the_limit_if_the_request_reads_them():
    inserted = [row("lines", 2, 1, 1, 3)]
    found = guesses(READ_PRODUCT, "SELECT sum(quantity) FROM lines", inserted=inserted)
    assert found[:2] == ["products.stock set to 2", "products.stock set to 5"]
    assert len(found) == MAX_GUESSES
    assert guesses(READ_PRODUCT, inserted=inserted) == []


def test_null_may_be_a_counter_at_zero_or_no_limit():
    before = row("products", 1, 1, 30, None, None, None)
    changed = {before: row("products", 1, 1, 30, None, None, 1)}
    found = guesses(READ_PRODUCT, rows=rows_of(TABLES, [before]), changed=changed)
    assert found == ["products.stock set to 1", "products.price set to 1"]


@pytest.mark.parametrize(("limit", "is_lowered"), [(5000, True), (None, True), (10, False)])
def test_a_limit_in_any_row_that_is_read_is_lowered_if_a_history_may_not_reach_it(limit, is_lowered):
    rows = rows_of(TABLES | {"plans": table("plans", "id max_carts")}, [ADA, row("plans", 1, limit)])
    found = guesses("SELECT * FROM logins, plans, carts", rows=rows, inserted=[CART])
    assert found == (["plans.max_carts set to 1"] if is_lowered else [])


def histories(once, twice, twin=None, rows=SHOP):
    return list(plan_histories(rows, once, Growth.of(rows, once, twice, twin)))


NEW_LINES = [row("lines", 700_000_001, 1, 1, 3), row("lines", 700_000_002, 1, 1, 3)]
ADD_LINE = "INSERT INTO lines VALUES (700000001, 1, 1, 3)"


@pytest.mark.parametrize(
    ("statements", "count"),
    [
        (["SELECT * FROM lines WHERE cart_id = 1", ADD_LINE], 1),
        ([ADD_LINE, "SELECT * FROM lines WHERE cart_id = 1"], 0),
        (["SELECT * FROM lines WHERE cart_id = 2", ADD_LINE], 0),
        ([READ_PRODUCT, ADD_LINE], 0),
    ],
)
def test_rows_get_a_history_only_if_the_request_reads_them_first(statements, count):
    assert len(histories(usage_of(*statements, inserted=NEW_LINES[:1]), usage_of(inserted=NEW_LINES))) == count


def test_a_number_that_is_set_is_no_counter():
    usage = usage_of(READ_PRODUCT, changed={PRODUCT: row("products", 1, 1, 35, 500, 10, 4)})
    assert histories(usage, usage) == []


def test_a_history_of_other_users_keeps_all_constraints_and_the_sum():
    statements = ["SELECT * FROM carts WHERE owner_id = 1", "SELECT * FROM lines WHERE product_id = 1", ADD_LINE]
    once = usage_of(*statements, inserted=NEW_LINES[:1])
    twin = make_twin(SHOP, once, ADA, presumably_owns(once))
    before = SHOP.with_added(twin.copies)
    (history,) = histories(once, usage_of(inserted=NEW_LINES), twin, before)
    after = replace(history, requests=250).applied_to(before)
    lines = set(after.of("lines")) - set(before.of("lines"))
    assert violations(after) == []
    assert sum(after.numbers(line)["quantity"] for line in lines) == 250 * 3
    assert len({after.cells(line)["cart_id"] for line in lines} - {"1"}) == history.max_copies
    assert len({after.cells(user)["email"] for user in after.of("logins")}) == 3 + history.max_copies
