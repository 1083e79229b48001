import app
import flask
import storage


def test_view():
    with storage.seeded_engine() as engine:
        site = flask.Flask(__name__)

        @site.post("/act")
        def view():
            app.act(engine)
            return "done"

        assert site.test_client().post("/act").status_code == 200


def test_command():
    with storage.seeded_engine() as engine:
        app.command.main([], obj=engine, standalone_mode=False)


def test_indirect_call():
    with storage.seeded_engine() as engine:
        list(map(app.act, [engine]))  # the plugin sees only the calls that a test makes itself
