"""Which installed files are the project's own."""

import pytest

from fencepost.web.data import project


@pytest.mark.parametrize(("package", "is_library"), [("shop", False), ("billing", False), ("stripe", True)])
def test_a_subpackage_is_not_the_source_of_a_library_with_its_name(tmp_path, monkeypatch, package, is_library):
    for directory in ("src/shop", "billing", "billing/stripe"):
        (tmp_path / directory).mkdir(parents=True)
        (tmp_path / directory / "__init__.py").touch()
    monkeypatch.setattr(project, "PROJECT_DIRECTORY", str(tmp_path))
    assert project.is_library_file(f"{tmp_path}/venv/site-packages/{package}/__init__.py") is is_library
