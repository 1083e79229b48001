"""The lines that lead to a statement."""

import os

from fencepost.web.adapters.stacks import request_stack


def module_with(source, name, path, *, compiled_as=None):
    """Return the globals of a module. Without a name, it is like a template of Jinja."""
    namespace = {"__file__": path} | ({"__name__": name} if name else {})
    exec(compile(source, compiled_as or path, "exec"), namespace)  # noqa: S102 - our own source
    return namespace


def test_skipping_the_frames_of_libraries_loses_no_line():
    passing = "def call(function, *rest):\n    return function(*rest)\n"
    viewing = passing + "def dispatch_request(function, *rest):\n    return call(function, *rest)\n"
    packages = os.path.join(os.sep, "site-packages")
    flask = module_with(viewing, "flask.app", f"{packages}/flask/app.py")
    calls = [
        flask["dispatch_request"],
        module_with(passing, "shop.views", "/project/views.py", compiled_as="<generated>")["call"],
        module_with(passing, "shop.views", "/project/views.py")["call"],
        module_with(passing, None, "/project/page.html")["call"],
        module_with(passing, None, "<template>")["call"],
        module_with(passing, "django.db.models.query", f"{packages}/django/db/models/query.py")["call"],
    ]
    for _ in range(2):  # the second time, it knows which files to skip
        stack = flask["call"](*calls, request_stack)
        assert [site.path for site in stack] == ["/project/page.html", "/project/views.py"]
