from json import JSONDecodeError

import pytest
from settings import Settings
from stress import BugFound, stress


@pytest.mark.xfail(raises=(BugFound, JSONDecodeError), strict=True)  # a lost update, or a partial write
def test_both_settings_are_kept(tmp_path):
    path = tmp_path / "settings.json"
    settings = Settings(path)
    actors = [lambda: settings.set("a", 1), lambda: settings.set("b", 2)]
    stress(lambda: path.write_text("{}"), actors, lambda _: settings.all() == {"a": 1, "b": 2})
