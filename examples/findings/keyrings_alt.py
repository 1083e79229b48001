"""keyrings.alt 5.0: passwords stored in a file."""

from keyrings.alt.file import PlaintextKeyring


def open(path: str) -> PlaintextKeyring:
    keyring = PlaintextKeyring()
    keyring.file_path = path
    return keyring


def set(keyring: PlaintextKeyring, user: str, password: str) -> None:
    keyring.set_password("mail", user, password)


def get(keyring: PlaintextKeyring, user: str) -> str | None:
    return keyring.get_password("mail", user)
