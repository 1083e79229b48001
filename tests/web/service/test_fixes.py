"""``--fencepost-try-fixes``: once its diff is applied, exactly the errors with a fix are gone."""

import subprocess

import pytest

pytestmark = pytest.mark.slow


def errors_of(outcome):
    return {each["location"]["function"]: each for each in reversed(outcome.report["findings"]) if each["harmful"]}


def fix_of(error):
    return "; ".join(edit["instruction"] for edit in error["fix"]["edits"])


def rejections_of(error):
    return "; ".join(each["reason"] for each in error["rejected_fixes"])


def run_with_fixes(project, *arguments):
    subprocess.run(["git", "apply", "results/fixes.diff"], cwd=project.directory, check=True)  # noqa: S607 - any Git
    return project.run(*arguments)


@pytest.mark.timeout(600)
def test_django(project):
    farm = project("django_fixes")
    before = farm.run("test_farm.py", "--fencepost-try-fixes")
    errors = errors_of(before)
    assert before.exit_status == 1
    assert 'select_for_update(of=["self"])' in fix_of(errors["score"])
    assert "sorted((source, target))" in fix_of(errors["move_carp"])
    assert "on_commit(partial(send_mail" in fix_of(errors["let_plot"])
    assert "after `Stable`" in fix_of(errors["board"])
    assert errors["like"]["help"].startswith("make the read of")
    assert "after `hives`" in fix_of(errors["harvest"])
    assert "self.refresh_from_db(from_queryset=Silo.objects.select_for_update())" in fix_of(errors["Silo.fill"])
    assert "farm_breed (name)" in fix_of(errors["add_breed"])
    assert "IntegrityError" in errors["add_breed"]["fix"]["exceptions"][0]
    assert "deadlock" in rejections_of(errors["water"])
    assert "POST /enter/<int:pk> changes no rows" in rejections_of(errors["enter"])
    for text in (before.summary, (farm.directory / "results/web.html").read_text()):
        assert "show neither this error nor a new one" in text
        assert "also handle this exception" in text
        assert "a rollback will not undo" in text
        assert "no remedy has worked" in text

    after = run_with_fixes(farm, "test_farm.py")
    assert errors_of(after).keys() == {"add_breed", "water", "enter"}  # a constraint is not in the diff
    assert "fix" not in errors_of(after)["water"]
    assert after.examined == before.examined


def test_sqlalchemy(project):
    mill = project("sqlalchemy_fixes")
    before = mill.run("-k", "not few_rows", "--fencepost-try-fixes")
    errors = errors_of(before)
    assert "with_for_update(of=Sack)" in fix_of(errors["weigh"])
    assert "with_for_update=True, populate_existing=True" in fix_of(errors["load"])
    assert "`flush()`; move" in fix_of(errors["bill"])
    assert "object_session(target).refresh(target" in fix_of(errors["pour"])
    assert "await session.refresh(oven" in fix_of(errors["heat"])
    assert "flask.g.session.refresh(flask.g.sieve" in fix_of(errors["sift"])
    assert errors["turn"]["fix"] is None

    after = run_with_fixes(mill, "-k", "not few_rows")
    assert errors_of(after).keys() == {"turn"}
    assert after.examined == before.examined


def test_a_django_fix_holds_beyond_the_rows_of_the_tests(project):
    errors = errors_of(project("django_fixes").run("test_few_rows.py", "-k", "not issue", "--fencepost-try-fixes"))
    assert "`.valid.select_for_update()` after `Card`" in fix_of(errors["pay"])
    assert "from_queryset=self.__class__._base_manager" in fix_of(errors["Purse.top_up"])
    assert """(upper(email)) only for the rows where `"status" = 'active'`""" in fix_of(errors["join"])
    assert errors["remind"]["fix"] is None


def test_a_parent_is_locked_that_the_function_reaches_only_through_its_child(project):
    farm = project("django_fixes")
    farm.run("test_few_rows.py::test_issue", "--fencepost-try-fixes")
    assert "select_for_update().get(pk=bill.dairy_id)" in (farm.directory / "results/fixes.diff").read_text()


def test_a_sqlalchemy_fix_holds_beyond_the_rows_of_the_tests(project):
    errors = errors_of(project("sqlalchemy_fixes").run("-k", "few_rows", "--fencepost-try-fixes"))
    assert "`Index` on millers (name) only for the rows where `left_in IS NULL`" in fix_of(errors["hire"])
    assert (errors["remind"]["fix"], errors["remind"]["rejected_fixes"]) == (None, [])
    assert errors["thank"]["fix"] is None
