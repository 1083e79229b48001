"""The ways in which test suites set up SQLAlchemy. An incorrect view shows that its replays really reach the copy."""

from tests.web.conftest import PROJECTS

ACCOUNT = "POST /v1/accounts/{number}"


def test_each_kind_of_fixture_leads_to_the_copy_and_to_the_line_of_the_view(project):
    outcome = project("sqlalchemy_setups").run()
    assert "9 passed" in outcome.output
    assert len(outcome.examined) == 9
    assert outcome.report["caveats"] == []
    lines = {}
    for finding in outcome.report["findings"]:
        if finding["harmful"]:
            assert finding["symptom"] == "lost-update"
            location = finding["location"]
            source = (PROJECTS / "sqlalchemy_setups" / location["file"]).read_text().splitlines()
            lines[finding["endpoints"][0]] = source[location["line"] - 1].strip()
    assert lines == {
        "POST /autocommit": "connection.execute(update(Account).values(balance=balance - 10))",
        "POST /patched/<int:number>": "account.balance -= 10",
        f"{ACCOUNT}/background": "await db.execute(update(Account).values(balance=balance - 10))",
        f"{ACCOUNT}/injected-account": "account.balance -= 10",
        f"{ACCOUNT}/shared-connection": (
            "db.execute(update(Account).values(balance=db.scalar(select(Account.balance)) - 10))"
        ),
        f"{ACCOUNT}/shared-session": "db.get(Account, number).balance -= 10",
    }
