"""What a checkpoint takes over from its replays. Each test has an interpreter of its own, since caches are global."""

import subprocess
import sys
import textwrap

import pytest

pytestmark = pytest.mark.slow

SETUP = """
import re, sys
import django
from django.conf import settings
from fencepost.web.replay import warmup
from tests.web.replays import in_replay

settings.configure(TEMPLATES=[{"BACKEND": "django.template.backends.django.DjangoTemplates", "DIRS": sys.argv[1:]}])
django.setup()
from django import forms
from django.template.loader import render_to_string

def replay(function):
    def watched(_link):
        watch = warmup.LoadTracker()
        return function(), watch.loaded()

    result, loaded = in_replay(watched).value
    warmup.load(loaded)
    return result, {(each.cache.split()[0], each.key) for each in loaded}
"""


def run(program, *directories):
    command = [sys.executable, "-c", SETUP + textwrap.dedent(program), *directories]
    process = subprocess.run(command, capture_output=True, text=True, check=False)  # noqa: S603 - our own command
    assert process.returncode == 0, process.stderr


def test_a_second_replay_has_nothing_left_to_load(tmp_path):
    (tmp_path / "page.html").write_text("{{ field }}")
    program = """
        def request():
            import colorsys
            re.compile("only in this test")
            return render_to_string("page.html", {"field": forms.TextInput().render("name", "Ann")})

        for number in range(1000):  # this cache is full in any large project
            re.compile(str(number))
        first, loaded = replay(request)
        assert loaded >= {
            ("modules", "colorsys"),
            ("patterns", (str, "only in this test", 0)),
            ("templates", "page.html"),
            ("templates", "django/forms/widgets/text.html"),
        }, loaded
        assert replay(request) == (first, set())
    """
    run(program, tmp_path)


def test_a_template_can_extend_one_of_the_same_name_in_every_replay(tmp_path):
    templates = {
        "project": '{% extends "page.html" %}{% block title %}ours{% endblock %}',
        "library": "<{% block title %}theirs{% endblock %}>",
    }
    for name, text in templates.items():
        (tmp_path / name).mkdir()
        (tmp_path / name / "page.html").write_text(text)
    program = """
        assert [replay(lambda: render_to_string("page.html"))[0] for _ in range(2)] == ["<ours>", "<ours>"]
    """
    run(program, tmp_path / "project", tmp_path / "library")
