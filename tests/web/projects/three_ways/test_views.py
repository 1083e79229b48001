import flask
import pytest
import shop
from sqlalchemy import create_engine


@pytest.mark.parametrize("function", shop.RACY)
def test_view(function, tmp_path):
    engine = create_engine(f"sqlite:///{tmp_path}/shop.db")
    shop.seed(engine)
    app = flask.Flask(__name__)

    @app.post(f"/{function.__name__}")
    def view():
        return ("done", 200) if shop.call(function, engine, **flask.request.form.to_dict()) else ("refused", 409)

    form = {"seat": "1A"} if function is shop.book else {}  # only a value of the request is a key for a constraint
    assert app.test_client().post(f"/{function.__name__}", data=form).status_code == 200
