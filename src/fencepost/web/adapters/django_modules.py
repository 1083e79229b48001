"""Imports Django only when it is needed, since it is not a dependency of Fencepost."""

import importlib
from typing import Any


def django_module(name: str) -> Any:
    return importlib.import_module(f"django.{name}")
