"""tinydb 4.9: a document database in a JSON file, used by one process at a time."""

from tinydb import TinyDB

ALONE = True


def open(path: str) -> TinyDB:
    return TinyDB(path)


def insert(db: TinyDB, name: str) -> None:
    db.insert({"name": name})


def truncate(db: TinyDB) -> None:
    db.truncate()


def names(db: TinyDB) -> list[str]:
    return [row["name"] for row in db]
