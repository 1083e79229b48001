"""What pyproject.toml cannot say: how to build from a ZIP, and without the tests."""

from pathlib import Path

from setuptools import setup
from setuptools.command.build_py import build_py

for path in Path("fencepost").iterdir():
    if not path.is_symlink() and path.is_file() and path.read_bytes().startswith(b"../"):
        target = path.read_text().strip()  # a link that pip took out of a ZIP as text
        path.unlink()
        path.symlink_to(target)


class WithoutTests(build_py):
    """Nobody who installs Fencepost needs them."""

    def find_package_modules(self, package: str, package_dir: str) -> list[tuple[str, str, str]]:
        """Each module as its package, its name and its file."""
        return [each for each in super().find_package_modules(package, package_dir) if not each[1].startswith("test_")]


setup(cmdclass={"build_py": WithoutTests})
