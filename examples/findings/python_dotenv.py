"""python-dotenv 1.2: settings in a ``.env`` file."""

import os

from dotenv import dotenv_values, set_key


def open(path: str) -> str:
    os.makedirs(path, exist_ok=True)
    return f"{path}/.env"


def set(path: str, name: str, value: str) -> None:
    set_key(path, name, value)


def values(path: str) -> dict[str, str | None]:
    return dotenv_values(path)
