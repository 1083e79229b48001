"""huggingface_hub 2.8: ``login`` and the tokens that it stores."""

import os

import huggingface_hub
from huggingface_hub import constants, hf_api
from huggingface_hub.utils import get_stored_tokens

hf_api.whoami = lambda token: {"name": "me", "auth": {"accessToken": {"displayName": token}}}  # avoid the network


def open(path: str) -> str:
    os.makedirs(path, exist_ok=True)
    return path


def login(path: str, token: str) -> None:
    constants.HF_TOKEN_PATH, constants.HF_STORED_TOKENS_PATH = f"{path}/token", f"{path}/stored_tokens"
    huggingface_hub.login(token, add_to_git_credential=False)


def tokens(path: str) -> dict[str, str]:
    constants.HF_STORED_TOKENS_PATH = f"{path}/stored_tokens"
    return get_stored_tokens()
