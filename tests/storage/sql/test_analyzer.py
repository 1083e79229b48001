import subprocess
import sys
from dataclasses import replace

import asyncpg.introspection
import pytest

from fencepost.storage.sql.analyzer import Analyzer
from fencepost.storage.sql.catalog import Catalog, Column, Table, UniqueKey
from fencepost.storage.sql.dialects import SQLITE
from fencepost.storage.sql.effects import ControlVerb
from tests.storage.sql.shop import CATALOG, integer, shop_analyzer, show, text

UUID = "0123456789abcdef0123456789abcdef"


def understood(sql, analyzer=None):
    effects = (analyzer or shop_analyzer()).effects(sql)
    assert not effects.is_opaque
    return effects


@pytest.mark.parametrize(
    ("condition", "expected"),
    [
        ("id = 1", "item[id=1]"),
        ("1 = id", "item[id=1]"),
        ("(ID) = ('1'::bigint)", "item[id=1]"),
        ('"item"."id" = 1 AND stock > 0', "item[id=1]"),
        ("public.item.id = 1", "item[id=1]"),
        ("id IN (1, 2) AND kind = 3", "item[id=1,kind=3] item[id=2,kind=3]"),
        ("id = ANY (ARRAY[1, 2])", "item[id=1] item[id=2]"),
        ("id = 1 OR kind = 2", "item[id=1] item[kind=2]"),
        ("name = 'it''s; -- fine'", "item[name='it's; -- fine']"),
        ("name = 'a'::varchar", "item[name='a']"),
        ("id = /* 2 */ 1 -- AND kind = 2", "item[id=1]"),
        ("id = 1 OR stock > 0", "item"),
        ("id IN (1, kind)", "item"),
        ("id NOT IN (1)", "item"),
        ("NOT id = 1", "item"),
        ("id = 1 IS NOT TRUE", "item"),
        ("id = 1 + 1", "item"),
        ("id = $1", "item"),
        ("id = 01", "item"),
        ("id = 1.0", "item"),
        ("id = 1e0", "item"),
        ("id = 0x1", "item"),
        ("id = ' 1'", "item"),
        ("id = 1.4::int", "item"),
        ("id = 16777217::real", "item"),
        ("id::text = '1'", "item"),
        ("price = 1", "item"),
        ("name = 'a '", "item"),
        ("name = 'ab'::varchar(1)", "item"),
        ("name = 'ab'::char", "item"),
        ("name = 'a' COLLATE ignoring_case", "item"),
        ("name COLLATE ignoring_case = 'a'", "item"),
        ("name = 'a'\n'b'", "item"),
        (r"name = E'\x61'", "item"),
        ("name = $tag$a'$tag$", "item"),
        (f"id IN ({', '.join(map(str, range(100)))})", "item"),
    ],
)
def test_only_an_unambiguous_equation_narrows_a_read(condition, expected):
    assert show(understood(f"SELECT stock FROM item WHERE {condition}").reads) == expected


@pytest.mark.parametrize(
    ("sql", "expected"),
    [
        ("SELECT 1 FROM item i JOIN line l ON l.item_id = i.id WHERE i.id = 1", "item[id=1] line"),
        ("SELECT 1 FROM item, line WHERE amount = 1", "item line[amount=1]"),
        ("SELECT 1 FROM item a, item b WHERE a.id = 1", "item item[id=1]"),
        ("SELECT 1 FROM item line, line item WHERE item.id = 1", "item line[id=1]"),
        ("SELECT 1 FROM item LEFT JOIN line ON line.id = 2 WHERE item.id = 1", "item[id=1] line"),
        ("SELECT 1 FROM item FULL JOIN line USING (id) WHERE id = 1", "item line"),
        ("SELECT 1 FROM item WHERE EXISTS (SELECT 1 FROM line WHERE id = 1)", "item line[id=1]"),
        ("SELECT 1 FROM item WHERE EXISTS (SELECT 1 FROM line WHERE item.id = 1 AND kind = 2)", "item line"),
        ("SELECT 1 FROM (SELECT kind AS id FROM item) item WHERE item.id = 1", "item"),
        ("SELECT (SELECT count(*) FROM line) FROM item WHERE id = 1", "item[id=1] line"),
        ("SELECT id FROM item WHERE id = 1 UNION SELECT id FROM item", "item item[id=1]"),
        ("WITH cheap AS (SELECT * FROM item WHERE kind = 1) SELECT * FROM cheap WHERE id = 2", "item[kind=1]"),
        ("SELECT * FROM generate_series(1, (SELECT count(*) FROM item))", "item"),
        ("UPDATE item SET stock = 0 FROM line WHERE line.id = 1", "line[id=1]"),
        ("DELETE FROM seat USING line, item WHERE line.id = 1", "item line[id=1]"),
        ('SELECT * FROM "Mixed" WHERE "Id" = 1 AND Id = 2', "Mixed[Id=1,id=2]"),
        ("SELECT * FROM ITEM", "item"),
        ("SELECT * FROM a.user", "a.user"),
        ("SELECT * FROM public.hidden", "hidden"),
        ("SELECT * FROM audited", "audited"),
        (f"SELECT * FROM sale WHERE token = '{UUID[:8].upper()}-{UUID[8:]}'::uuid", f"sale[token={UUID}]"),
        ("SELECT 1 FROM item WHERE id = 1; SELECT 1 FROM line", "item[id=1] line"),
        ("DECLARE c NO SCROLL CURSOR WITH HOLD FOR SELECT * FROM item WHERE kind = 1", "item[kind=1]"),
    ],
)
def test_names_are_resolved_as_by_the_server(sql, expected):
    assert show(understood(sql).reads) == expected


@pytest.mark.parametrize(
    ("sql", "writes", "locks", "shared_locks"),
    [
        ("UPDATE item SET stock = stock - 1 WHERE id = 1", "item[id=1]", "", ""),
        ("UPDATE item SET kind = 2 WHERE kind = 1", "item[kind=1] item[kind=2]", "", ""),
        ("UPDATE item SET (kind, stock) = (2, 0) WHERE kind = 1", "item item[kind=1]", "", ""),
        ("UPDATE item SET id = 2 WHERE id = 1", "item[id=1] item[id=2]", "item[id=2]", "line[item_id=1]"),
        ("UPDATE sale SET code = 'a' WHERE id = 1", "sale[id=1]", "sale[code='a']", ""),
        ("UPDATE line SET item_id = 2 WHERE id = 1", "line[id=1]", "", "item[id=2]"),
        ("UPDATE seat SET taken = 1 WHERE id = 1", "seat[id=1]", "seat", ""),
        ("DELETE FROM item WHERE id = 1", "item[id=1]", "", "line[item_id=1]"),
        ("DELETE FROM sale WHERE id = 1", "line sale[id=1]", "", ""),
        ("INSERT INTO item VALUES (1, 2)", "item[id=1,kind=2]", "item[id=1]", ""),
        ("INSERT INTO item (id) VALUES (1), (2)", "item[id=1] item[id=2]", "item[id=1] item[id=2]", ""),
        ("INSERT INTO sale (code) VALUES ('a')", "sale[code='a',id=(fresh)]", "sale[code='a']", ""),
        ("INSERT INTO sale VALUES (DEFAULT, 'a')", "sale[code='a',id=(fresh)]", "sale[code='a']", ""),
        ("INSERT INTO sale DEFAULT VALUES", "sale[id=(fresh)]", "sale", ""),
        ("INSERT INTO sale VALUES (7001, 'a')", "sale[code='a']", "sale sale[code='a']", ""),
        (
            "INSERT INTO line (sale_id, item_id) VALUES (NULL, 2)",
            "line[id=(fresh),item_id=2,sale_id=NULL]",
            "",
            "item[id=2]",
        ),
        ("INSERT INTO line (item_id) VALUES (2)", "line[id=(fresh),item_id=2]", "", "item[id=2] sale"),
        ("INSERT INTO seat SELECT id, 1, 1 FROM item", "seat", "seat", ""),
        (
            "INSERT INTO item (id) SELECT p0::INTEGER FROM (VALUES (5, 0), (6, 1)) AS imp_sen(p0, n) ORDER BY n",
            "item[id=5] item[id=6]",
            "item[id=5] item[id=6]",
            "",
        ),
        (
            "INSERT INTO item (id, kind) VALUES (1, 2) ON CONFLICT (id) DO UPDATE SET stock = item.stock + 1",
            "item[id=1,kind=2] item[id=1]",
            "item[id=1]",
            "",
        ),
        ("WITH gone AS (DELETE FROM seat WHERE id = 1 RETURNING *) SELECT * FROM gone", "seat[id=1]", "", ""),
        ("SELECT * FROM item WHERE id = 1 FOR NO KEY UPDATE NOWAIT", "", "item[id=1]", ""),
        ("SELECT * FROM item, line WHERE item.id = 1 FOR UPDATE OF item", "", "item[id=1]", ""),
        ("SELECT * FROM (SELECT * FROM item) AS sub FOR UPDATE OF sub", "", "item", ""),
        ("SELECT * FROM item WHERE id IN (SELECT item_id FROM line) FOR UPDATE", "", "item", ""),
        ("SELECT * FROM item WHERE kind = 1 FOR SHARE", "", "", "item[kind=1]"),
        ("SELECT * FROM item WHERE kind = 1 FOR KEY SHARE", "", "", "item"),
        ("CREATE INDEX IF NOT EXISTS item_kind ON item (kind)", "", "", "item"),
    ],
)
def test_writes_and_locks(sql, writes, locks, shared_locks):
    effects = understood(sql)
    assert (show(effects.writes), show(effects.locks), show(effects.shared_locks)) == (writes, locks, shared_locks)


@pytest.mark.parametrize(
    ("sql", "always", "with_several_rows"),
    [
        ("SELECT * FROM line WHERE id = 1 LIMIT 1", "", ""),
        ("SELECT 1 AS a FROM line WHERE sale_id = 1 LIMIT 1", "", ""),
        ("SELECT * FROM item ORDER BY kind, id LIMIT 1", "", ""),
        ("SELECT id AS n FROM item ORDER BY 1", "", ""),
        ("SELECT * FROM line WHERE sale_id = 1", "", "line[sale_id=1]"),
        ("SELECT * FROM line WHERE sale_id = 1 LIMIT 21", "", "line[sale_id=1]"),
        ("SELECT * FROM line WHERE sale_id IN (1, 2) AND item_id = 3", "", "line[item_id=3]"),
        ("SELECT * FROM item ORDER BY kind", "", "item"),
        ("SELECT * FROM item ORDER BY price, id", "", "item"),
        ("SELECT kind AS id FROM item ORDER BY id", "", "item"),
        ("SELECT * FROM seat ORDER BY place", "", "seat"),
        ("SELECT * FROM item LIMIT 1", "item", ""),
        ("SELECT * FROM item LIMIT $1", "item", ""),
        ("SELECT * FROM item FETCH FIRST ROW ONLY", "item", ""),
        ("SELECT * FROM item LIMIT 5 OFFSET 1", "item", ""),
        ("SELECT 1 FROM item LIMIT 1 FOR UPDATE", "item", ""),
        ("DELETE FROM seat WHERE id IN (SELECT id FROM seat LIMIT 5)", "seat", ""),
        ("SELECT string_agg(name, ',') FROM item", "item", "item"),
        ("SELECT jsonb_agg(name) FROM item", "item", "item"),
        ("SELECT json_object_agg(name, kind) FROM item", "item", "item"),
        ("SELECT ARRAY(SELECT name FROM item)", "item", "item"),
        ("SELECT row_number() OVER () FROM item", "item", "item"),
        ("SELECT DISTINCT ON (kind) name FROM item ORDER BY kind", "item", "item"),
        ("WITH c AS (SELECT name FROM item) SELECT * FROM c LIMIT 1", "item", ""),
        ("SELECT ctid FROM item WHERE id = 1", "item", ""),
        ("INSERT INTO credit (amount) SELECT stock FROM item", "item", ""),
        ("UPDATE seat SET taken = item.stock FROM item WHERE seat.id = 1", "item", ""),
        ("UPDATE item SET stock = 0 RETURNING name", "", "item"),
        ("UPDATE seat SET id = id + 1", "", "seat"),
        ("DECLARE c CURSOR FOR SELECT * FROM item", "item", "item"),
        ("SELECT * FROM line WHERE sale_id = 1 ORDER BY id LIMIT 1", "line_seq[sale_id=1]", ""),
        ("SELECT id AS n FROM line ORDER BY n DESC", "line_seq", ""),
        ("SELECT max(id) FROM line WHERE sale_id = 1", "line_seq[sale_id=1]", "line[sale_id=1]"),
        ("SELECT count(id) FROM line WHERE id > 5 AND sale_id = 1", "line_seq", "line[sale_id=1]"),
        ("SELECT sale_id FROM line ORDER BY sale_id", "sale_seq", "line"),
        ("SELECT (SELECT max(id) FROM line WHERE amount = 1) > 5", "line_seq", "line[amount=1]"),
        ("SELECT n > 5 FROM (SELECT id AS n FROM line WHERE id = 1) AS sub", "line_seq", ""),
        ("SELECT count(*) FROM (SELECT id AS n, sale_id FROM line WHERE id = 1) AS sub", "", ""),
        ("SELECT sub.n FROM (SELECT id AS n FROM line WHERE id = 1) AS sub JOIN item ON item.id = n", "", "item"),
        ("SELECT n FROM (SELECT id AS n FROM line WHERE id = 1) AS sub ORDER BY 1", "line_seq", ""),
        ("SELECT max(m) FROM (SELECT id FROM line WHERE id = 1) AS sub (m)", "line_seq", ""),
        ("SELECT max(n) FROM (SELECT * FROM (SELECT id AS n FROM line WHERE id = 1) a) b", "line_seq", ""),
        ("SELECT id, count(sale_id) FROM line WHERE id = 1 GROUP BY id ORDER BY 2", "", ""),
        ("INSERT INTO sale (code) SELECT * FROM UNNEST(('{a,b}')::varchar[]) RETURNING sale.id", "", ""),
        ("UPDATE line SET amount = id WHERE id = 1", "line_seq", ""),
        ("INSERT INTO sale (code) VALUES ('a') ON CONFLICT (id) DO NOTHING RETURNING id", "", ""),
        ("DELETE FROM line WHERE sale_id IN (SELECT id FROM sale) AND id IS NOT NULL", "", ""),
        ("SELECT nextval('public.\"line_seq\"'::regclass)", "line_seq", ""),
        ("SELECT currval('LINE_SEQ')", "line_seq", ""),
    ],
)
def test_the_order_that_a_statement_can_tell(sql, always, with_several_rows):
    effects = understood(sql)
    assert (show(effects.order_reads), show(effects.result_order)) == (always, with_several_rows)


@pytest.mark.parametrize(
    ("sql", "expected"),
    [
        ("INSERT INTO sale (total) VALUES (1)", "sale[total=1] sale_seq[total=1]"),
        ("INSERT INTO credit (amount) VALUES (1)", "credit[amount=1] entry_seq"),
        ("UPDATE item SET kind = 2 WHERE id = 1", "item[id=1,kind=2]"),
        ("SELECT nextval('line_seq')", "line_seq"),
        ("DELETE FROM seat", ""),
    ],
)
def test_the_order_that_a_statement_changes(sql, expected):
    assert show(understood(sql).order_writes) == expected


def test_a_column_that_is_updated_does_not_separate_the_order_of_rows():
    analyzer = shop_analyzer()
    query = "SELECT * FROM line WHERE sale_id = 1 AND amount = 2 ORDER BY id"
    assert show(analyzer.effects(query).order_reads) == "line_seq[amount=2,sale_id=1]"
    analyzer.effects("UPDATE line SET amount = 2 WHERE id = 1")
    assert show(analyzer.effects(query).order_reads) == "line_seq[sale_id=1]"


def test_analyzers_share_their_plans_but_not_what_they_have_learned(monkeypatch):
    query = "SELECT * FROM line WHERE sale_id = 1 AND amount = 2 ORDER BY id"

    def analyze():
        analyzer = shop_analyzer()
        return [analyzer.effects(sql) for sql in (query, "UPDATE line SET amount = 2 WHERE id = 1", query)]

    first = analyze()
    monkeypatch.setattr("fencepost.storage.sql.queries.planning.plan_query", None)  # a new plan would be opaque
    assert analyze() == first
    assert first[0] != first[2]


def test_the_next_id_of_a_sequence_that_was_not_moved_may_equal_a_literal():
    effects = understood("INSERT INTO sale (code) VALUES ('a')", Analyzer(CATALOG))
    assert (show(effects.writes), show(effects.order_reads)) == ("sale[code='a']", "sale_seq")


@pytest.mark.parametrize(
    "sql",
    [
        "SELECT * FROM report",
        "SELECT * FROM hidden",
        "SELECT * FROM secret",
        "SELECT * FROM missing",
        'SELECT * FROM "user"',
        "SELECT * FROM Mixed",
        "SELECT * FROM other.item",
        "SELECT * FROM pg_locks",
        "SELECT * FROM item AS i (kind, id) WHERE id = 1",
        "SELECT xmax FROM item",
        "SELECT item.restock FROM item",
        "SELECT RESTOCK (1)",
        'SELECT public."restock"/**/(1)',
        "SELECT 1 <~>-2",
        "SELECT 1::checked",
        "SELECT pg_notify('jobs', '')",
        "SELECT pg_terminate_backend(1)",
        "SELECT txid_current()",
        "SELECT query_to_xml('SELECT * FROM item', true, true, '')",
        "SELECT nextval(name) FROM item",
        "WITH item AS (SELECT * FROM item) SELECT * FROM item WHERE id = 1",
        "WITH m AS (MERGE INTO item USING line ON true WHEN MATCHED THEN DELETE RETURNING 1) SELECT * FROM m",
        "MERGE INTO item USING line ON true WHEN MATCHED THEN DELETE",
        "INSERT INTO audited VALUES (1)",
        "UPDATE sale SET id = DEFAULT",
        "UPDATE item SET name[1] = 'a'",
        "UPDATE pg_class SET relname = 'a'",
        "UPDATE item SET stock = 0 WHERE CURRENT OF c",
        "DECLARE c CURSOR FOR SELECT * FROM item FOR UPDATE",
        "BEGIN; UPDATE item SET stock = 0; COMMIT",
        "SET CONSTRAINTS ALL IMMEDIATE",
        "SET TRANSACTION SNAPSHOT '1'",
        "COMMIT PREPARED 'a'",
        "COPY item FROM STDIN",
        "LOCK item",
        "NOTIFY jobs",
        "LISTEN jobs",
        "EXECUTE prepared (1)",
        "CALL restock()",
        "EXPLAIN ANALYZE DELETE FROM item",
        "SELECT 'unterminated",
        "SELECT 1 /* unterminated",
        "SELECT * FROM item /* /* nested */ WHERE id = 1 -- */",
        "SELECT FROM WHERE",
        pytest.param("SELECT " + "(" * 2_000 + "1" + ")" * 2_000, id="deep"),
    ],
)
def test_what_is_not_understood_is_opaque(sql):
    effects = shop_analyzer().effects(sql)
    assert effects.is_opaque
    assert not effects.changes_schema


@pytest.mark.parametrize(
    "sql",
    [
        "ALTER TABLE item ADD UNIQUE (name)",
        "CREATE TABLE IF NOT EXISTS missing (id int)",
        "CREATE TEMP TABLE IF NOT EXISTS item (id int)",
        "CREATE UNIQUE INDEX IF NOT EXISTS missing ON item (name)",
        "SELECT * INTO TEMP item FROM line",
        "SELECT setval('sale_seq', 1)",
        "SELECT 1; DROP TABLE item",
    ],
)
def test_ddl_may_outdate_the_catalog(sql):
    effects = shop_analyzer().effects(sql)
    assert effects.is_opaque
    assert effects.changes_schema


def test_queries_are_opaque_while_the_catalog_is_outdated():
    analyzer = shop_analyzer()
    statements = ("SELECT * FROM item", "SELECT new_function()", "BEGIN")
    analyzer.distrust_catalog()
    assert [analyzer.effects(sql).is_opaque for sql in statements] == [True, True, False]
    analyzer.trust_catalog()
    assert not any(analyzer.effects(sql).is_opaque for sql in statements)


def test_creating_a_table_that_exists_only_reads_the_schema_unless_it_may_go_to_another_one():
    sql = "CREATE TABLE IF NOT EXISTS item (id int)"
    assert understood(sql).reads_schema
    assert not understood(sql).regions
    assert Analyzer(replace(CATALOG, schemas=frozenset({"public", "a"}))).effects(sql).changes_schema


@pytest.mark.parametrize(
    "sql",
    [
        "",
        ";",
        "-- ping",
        "SELECT 1",
        "select pg_catalog.version()",
        "SELECT current_schema()",
        "SELECT set_config('TimeZone', 'UTC', false)",
        "SET search_path TO a, public",
        "show standard_conforming_strings",
        "DEALLOCATE ALL",
        "SELECT pg_advisory_unlock_all();\nCLOSE ALL;\nUNLISTEN *;\nRESET ALL;",
        "SELECT t.oid, typarray FROM pg_type t JOIN pg_namespace ns ON typnamespace = ns.oid WHERE typname = 'hstore'",
    ],
)
def test_what_drivers_send_by_themselves_is_local(sql):
    assert shop_analyzer().effects(sql).is_local


def test_the_type_lookup_of_asyncpg_is_introspection():
    assert understood(asyncpg.introspection.INTRO_LOOKUP_TYPES).is_introspection


def test_looking_for_a_table_is_not_local():
    assert understood("SELECT 1 FROM information_schema.tables WHERE table_name = 'item'").reads_schema


@pytest.mark.parametrize(
    ("sql", "expected", "is_kept"),
    [
        ("SELECT pg_advisory_xact_lock(1)", "advisory locks[key 1=1]", False),
        ("SELECT * FROM pg_catalog.pg_try_advisory_lock(1, 2)", "advisory locks[key 1=1,key 2=2]", True),
        ("SELECT pg_advisory_unlock(hashtext('a'))", "advisory locks", True),
    ],
)
def test_advisory_locks(sql, expected, is_kept):
    effects = understood(sql)
    assert (show(effects.advisory_locks), effects.keeps_advisory_locks) == (expected, is_kept)


@pytest.mark.parametrize(
    ("sql", "is_atomic"),
    [
        ("SELECT * FROM item", True),
        ("INSERT INTO credit (amount) VALUES (1)", False),
        ("INSERT INTO credit (amount) SELECT count(*) FROM credit", False),
        ("UPDATE item SET stock = 0 WHERE id = 1", False),
        ("SELECT restock(1)", False),
        ("SELECT * FROM item FOR SHARE", False),
        ("SELECT pg_try_advisory_xact_lock(1)", False),
        ("VACUUM", True),
        ("MERGE INTO item USING line ON false WHEN NOT MATCHED THEN DO NOTHING", False),
        ("DO $$ BEGIN DELETE FROM item; END $$", False),
        ("DO $$ BEGIN DELETE FROM item; COMMIT; END $$", True),
        ("CALL unknown()", True),
        ("SELECT 1; DELETE FROM item", False),
        ("SELECT 1; SELECT * FROM item", True),
        ("BEGIN; DELETE FROM item", True),
    ],
)
def test_the_automatic_commit_is_a_step_if_others_can_tell_it_from_its_statement(sql, is_atomic):
    assert shop_analyzer().effects(sql).is_atomic == is_atomic


NOTES = Table(
    name="Note",
    columns=(integer("Id", "note"), text("Title"), Column("tag")),
    unique_keys=(UniqueKey(("Id",)), UniqueKey(("Title",))),
)


@pytest.mark.parametrize(
    ("sql", "expected"),
    [
        ('SELECT * FROM "NOTE" WHERE [ID] = 1', "Note[id=1]"),
        ("SELECT * FROM main.note WHERE `title`='a' AND id=?", "Note[title='a']"),
        ("SELECT * FROM note INDEXED BY i WHERE id == '1'", "Note[id=1]"),
        ("SELECT * FROM note WHERE title = 1", "Note"),
        ("SELECT * FROM note WHERE tag = 'a'", "Note"),
        ('SELECT * FROM note WHERE title = "a"', "Note"),
        ("SELECT * FROM note WHERE id = :id OR id = @id OR id = ?1", "Note"),
        ("SELECT * FROM note WHERE id = 99999999999999999999", "Note"),
        ("SELECT * FROM note -- \r WHERE id = 1", "Note"),
        ("INSERT INTO note VALUES (NULL, 'a', 1)", "Note Note[title='a']"),
        ("REPLACE INTO note VALUES (1, 'a', 1)", "Note[id=1,title='a'] Note[id=1] Note[title='a']"),
    ],
)
def test_sqlite(sql, expected):
    assert show(understood(sql, Analyzer(Catalog(SQLITE, {"Note": NOTES}))).regions) == expected


@pytest.mark.parametrize(
    "sql",
    [
        "SELECT 1 WHERE 1 IN note",
        "SELECT * FROM temp.note",
        "SELECT * FROM sqlite_sequence",
        "SELECT * FROM pragma_table_info('note')",
        "UPDATE note SET rowid = 2 WHERE id = 1",
        "UPDATE OR REPLACE note SET title = 'a' WHERE id = 1",
        "PRAGMA user_version = 2",
    ],
)
def test_opaque_in_sqlite(sql):
    assert Analyzer(Catalog(SQLITE, {"Note": NOTES})).effects(sql).is_opaque


def test_sqlite_takes_the_write_lock_at_begin_immediate():
    assert understood("begin IMMEDIATE transaction", Analyzer(Catalog(SQLITE, {}))).has(ControlVerb.BEGIN_IMMEDIATE)


def test_sqlglot_is_not_imported_before_the_first_query():
    code = "import sys, fencepost.storage.sql.analyzer; sys.exit('sqlglot' in sys.modules)"
    subprocess.run([sys.executable, "-c", code], check=True)  # noqa: S603
