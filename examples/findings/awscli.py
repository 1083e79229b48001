"""awscli 1.46: how ``aws configure set`` updates the credentials file."""

import configparser

from awscli.customizations.configure.writer import ConfigFileWriter


def open(path: str) -> str:
    return path


def configure(path: str, profile: str, secret: str) -> None:
    ConfigFileWriter().update_config({"__section__": profile, "aws_secret_access_key": secret}, path)


def secrets(path: str) -> dict[str, str]:
    config = configparser.ConfigParser()
    config.read(path)
    return {name: config[name]["aws_secret_access_key"] for name in config.sections()}
