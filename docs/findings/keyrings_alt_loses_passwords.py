"""keyrings.alt 5.0.2: concurrent writes to a file keyring lose passwords.

What happens:
    When two processes save passwords at the same time, each overwrites passwords that the other has saved. A reader may
    also find the file empty.

Cause:
    The file keyrings (PlaintextKeyring and EncryptedKeyring) read all passwords and then rewrite the whole file,
    without a lock.

Reproduction:
    This script saves 100 passwords in each of two processes. It then counts how many are stored, or reports that the
    file can no longer be parsed.

Suggested fix:
    Hold a lock around `_write_config_value` and `delete_password`, and write a new file and move it into place with
    `os.replace`.
"""

import configparser
import contextlib
import multiprocessing
import tempfile

from keyrings.alt.file import PlaintextKeyring


def save(path, service):
    keyring = PlaintextKeyring()
    keyring.file_path = path
    for user in range(100):
        with contextlib.suppress(configparser.Error):
            keyring.set_password(service, str(user), "secret")


if __name__ == "__main__":
    keyring = PlaintextKeyring()
    keyring.file_path = tempfile.mkdtemp() + "/keyring.cfg"
    keyring.set_password("bank", "me", "secret")
    processes = [multiprocessing.Process(target=save, args=(keyring.file_path, name)) for name in ("mail", "pypi")]
    for process in processes:
        process.start()
    for process in processes:
        process.join()
    try:
        stored = [keyring.get_password(name, str(user)) for name in ("mail", "pypi") for user in range(100)]
        print(f"saved 200 passwords; {200 - stored.count(None)} are stored; bank: {keyring.get_password('bank', 'me')}")
    except configparser.Error as error:
        print("the keyring is unreadable:", error)
