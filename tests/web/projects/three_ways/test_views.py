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
        return ("done", 200) if shop.call(function, engine) else ("refused", 409)

    assert app.test_client().post(f"/{function.__name__}").status_code == 200
