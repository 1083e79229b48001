"""Gives the statements of a flush the same order in every replay.

SQLAlchemy keeps the work of a flush in sets, whose order follows from memory addresses. That decides the order of all
statements if models refer to each other, and otherwise that of the queries for relationships. So the members of those
sets get hashes that do not vary. The resulting order is one that production may have, too.
"""

from typing import Any

from fencepost.base.patching.attributes import patch_permanently
from fencepost.web.adapters import sqlalchemy_private


def fix_order_of_flushes() -> None:
    """Patch SQLAlchemy for the rest of this process."""
    for cls in sqlalchemy_private.classes_in_sets_of_flush():
        _hash_by_creation(cls)


def _hash_by_creation(cls: type) -> None:
    """Let the hash of a new instance be the number of those before it.

    An existing one may be in a set already, and keeps its hash. That is the same in all forks of this process.
    """
    create: Any = cls.__new__
    numbers: dict[int, int] = {}  # by id, since an instance may have only slots
    instances: list[object] = []  # so that no id is used twice

    def numbered(subclass: type, *arguments: object, **options: object) -> object:
        instance = create(subclass) if create is object.__new__ else create(subclass, *arguments, **options)
        if id(instance) not in numbers:  # the class of the actions returns an existing one for the same arguments
            numbers[id(instance)] = len(instances)
            instances.append(instance)
        return instance

    def fixed_hash(instance: object) -> int:
        return numbers.get(id(instance), object.__hash__(instance))

    patch_permanently(cls, "__new__", staticmethod(numbered))
    patch_permanently(cls, "__hash__", fixed_hash)
