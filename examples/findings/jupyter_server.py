"""jupyter-server 2.21: the settings that notebooks and extensions store."""

from jupyter_server.config_manager import BaseJSONConfigManager


def open(path: str) -> BaseJSONConfigManager:
    return BaseJSONConfigManager(config_dir=path)


def update(config: BaseJSONConfigManager, name: str, value: int) -> None:
    config.update("notebook", {name: value})


def get(config: BaseJSONConfigManager) -> dict[str, int]:
    return config.get("notebook")
