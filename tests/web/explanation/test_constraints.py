"""A proposed constraint refuses only what the check in the code refuses."""

import pytest

from fencepost.base.call_sites import CallSite
from fencepost.storage.sql.catalog import Column, ForeignKey, Table
from fencepost.web.data.recordings import OrmName
from fencepost.web.data.units import words_in
from fencepost.web.explanation.fixes.constraints import constraint_for, is_skippable, looks_into_result

TABLE = Table(
    name="t",
    columns=(Column("email", is_nullable=False), Column("code")),
    foreign_keys=(ForeignKey(("club_id",), "clubs", ("id",)),),
)
HELPER = "def taken(email, status='open'):\n    return T.objects.filter(email=email, status=status).exists()\n"


def propose(tmp_path, body, where, *, through_helper=False):
    """The request has the address "ada". Its query is in the last line of the view, or in the helper."""
    path = tmp_path / "views.py"
    path.write_text(f"{HELPER}def view(request, slug):\n    {body}\n")
    stack = (CallSite(str(path), 4 + body.count("\n"), "view"),)
    if through_helper:
        stack = (CallSite(str(path), 2, "taken"), *stack)
    sql = f"SELECT 1 FROM t WHERE ({where}) LIMIT 1"
    return constraint_for(sql, stack, "t", TABLE, typed=words_in("email=ada&is_public=on"), orm=OrmName.DJANGO)


@pytest.mark.parametrize(
    ("body", "term", "key", "condition"),
    [
        ("q.filter(status='open')", "t.status = 'open'", "email", "status = 'open'"),
        ("q.filter(status='ada')", "t.status = 'ada'", "email", "status = 'ada'"),
        ("q.filter(status=T.Status.OPEN)", "t.status = 1", "email", "status = 1"),
        ("s = OPEN\n    q.filter(status=s)", "t.status = 'open'", "email", "status = 'open'"),
        ("q = q.filter(status='open')\n    q.exists()", "t.status = 'open'", "email", "status = 'open'"),
        ("q.filter(status__in=[NEW, 'b'])", "t.status IN ('a', 'b')", "email", "status IN ('a', 'b')"),
        ("q.exclude(status='gone')", "NOT (t.status = 'gone')", "email", "NOT (status = 'gone')"),
        ("q.filter(is_gone=False)", "NOT t.is_gone", "email", "NOT is_gone"),
        ("q.filter(club=None)", "t.club_id IS NULL", "email", "club_id IS NULL"),
        ("T.living.exists()", "t.died IS NULL", "email", "died IS NULL"),
        ("q.where(T.status == Status.open)", "t.status = 'open'::status", "email", "status = 'open'"),
        ("q.where(T.status.in_(OPEN))", "t.status IN ('a'::VARCHAR)", "email", "status IN ('a')"),
        ("q.where(T.is_open.is_(True))", "t.is_open IS true", "email", "is_open IS TRUE"),
        ("q.filter(status=slug)", "t.status = 'open'", "email, status", ""),
        ("q.where(slug == T.status)", "t.status = 'open'", "email, status", ""),
        ("q.filter(name=request.user.name)", "t.name = 'Bob'", "email, name", ""),
        ("q.filter(is_public=form.is_public)", "t.is_public", "email, is_public", ""),
        ("q.filter(day=date.today())", "t.day = '2030-01-02'::date", "day, email", ""),
        ("club.members.exists()", "t.club_id = 1", "club_id, email", ""),
        ("q.filter(name__iexact=slug)", "UPPER(t.name::text) = UPPER('b')", "email, upper(name)", ""),
        ("q.where(func.lower(T.name) == slug)", "lower(t.name) = 'b'", "email, lower(name)", ""),
    ],
)
def test_a_constant_is_a_condition_and_an_input_is_a_key(tmp_path, body, term, key, condition):
    constraint = propose(tmp_path, body, f"t.email = 'ada' AND {term}")
    assert (constraint.key(), constraint.condition) == (key, condition)


@pytest.mark.parametrize(
    ("body", "term"),
    [
        ("T.open.exists()", "t.status = 'open'"),
        ("T.open.exists()", "t.reason = ''"),
        ("q.filter(status=self.status)", "t.status = 'open'"),
        ("q.filter(status=request.POST.get('status', 'open'))", "t.status = 'open'"),
        ("q.filter(status='open' if slug else 'new')", "t.status = 'open'"),
        ("q.filter(club=Club.objects.get(name='main'))", "t.club_id = 1"),
        ("q.filter(club=request.user.club)", "t.club_id IS NULL"),
        ("q.filter(status__in=slug)", "t.status IN ('a')"),
        ("q.filter(ends__gt=now())", "t.ends > '2030-01-02 00:00:00'"),
        ("q.filter(ends__date=slug)", "t.ends::date = '2030-01-02'"),
        ("q.where(T.name.ilike(slug))", "t.name ILIKE 'b'"),
        ("q.filter(Q(a=1) | Q(b=2))", "(t.a = 1 OR t.b = 2)"),
    ],
)
def test_there_is_no_constraint_in_doubt(tmp_path, body, term):
    assert propose(tmp_path, body, f"t.email = 'ada' AND {term}") is None


@pytest.mark.parametrize(
    ("call", "key"),
    [("taken(slug)", "email"), ("taken(slug, 'open')", "email"), ("taken(slug, status=slug)", "email, status")],
)
def test_a_value_is_followed_to_the_caller(tmp_path, call, key):
    assert propose(tmp_path, call, "email = 'b' AND status = 'open'", through_helper=True).key() == key


def test_a_key_that_may_be_null_has_a_caveat(tmp_path):
    constraint = propose(tmp_path, "q.filter(code=slug)", "email = 'ada' AND code = 'b'")
    assert constraint.caveats == ("the constraint does not cover the rows in which code is NULL",)


@pytest.mark.parametrize(
    ("first", "second", "expected"),
    [
        ("pass", "if taken(): return", False),
        ("pass", "if email and taken(): return", True),
        ("if email:", " check()", True),
        ("if not email: return", "elif taken(): return", False),
    ],
)
def test_a_check_that_some_requests_skip_is_no_constraint(tmp_path, first, second, expected):
    path = tmp_path / "views.py"
    path.write_text(f"def view(email):\n {first}\n {second}\n create()\n")
    assert is_skippable((CallSite(str(path), 3, "view"),), (CallSite(str(path), 4, "view"),)) is expected


@pytest.mark.parametrize(
    ("check", "then", "expected"),
    [
        ("if q.exists(): return", "pass", False),
        ("if q.count() > 0: return", "pass", False),
        ("row = q.where(T.email == email).first()", "if row is not None: return row.id", False),
        ("if q.count() >= show.seats: return", "pass", True),
        ("row = q.first()", "if row and not row.has_expired(): return", True),
        ("rows = list(q)", "is_recent = any(row.at > yesterday for row in rows)", True),
        ("if any(row.at > yesterday for row in q): return", "pass", True),
    ],
)
def test_a_check_that_may_pass_although_it_finds_a_row_is_no_constraint(tmp_path, check, then, expected):
    path = tmp_path / "views.py"
    path.write_text(f"def view(email):\n {check}\n {then}\n create()\n")
    assert looks_into_result((CallSite(str(path), 2, "view"),), (CallSite(str(path), 4, "view"),)) is expected
