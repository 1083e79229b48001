"""sqlitedict 2.1: one entry of a SqliteDict, committed after each change and used by one process at a time."""

from collections.abc import Iterator

from sqlitedict import SqliteDict

from fencepost import Call, Model

Text = str | None


class Entry(Model):
    empty = None

    def actions(self, _state: Text) -> Iterator[Call]:
        yield from (Call("put", (text,)) for text in "ab")
        yield from (Call("get"), Call("pop"))

    def put(self, _state: Text, text: str) -> tuple[Text, None]:
        return text, None

    def get(self, state: Text) -> tuple[Text, Text]:
        return state, state

    def pop(self, state: Text) -> tuple[Text, Text]:
        return None, state


MODEL = Entry()
POWER_CUT = "nothing"  # sqlitedict sets synchronous=OFF
ALONE = True


def open(path: str) -> SqliteDict:
    return SqliteDict(path)


def put(entries: SqliteDict, text: str) -> None:
    entries["key"] = text
    entries.commit()


def get(entries: SqliteDict) -> Text:
    return entries.get("key")


def pop(entries: SqliteDict) -> Text:
    text = entries.pop("key", None)
    entries.commit()
    return text


def observe(path: str) -> Text:
    with SqliteDict(path) as entries:
        return entries.get("key")
