"""llama-index-core 0.14: a vector index that is persisted to a file."""

import os

from llama_index.core.schema import TextNode
from llama_index.core.vector_stores import SimpleVectorStore

ALONE = True


def open(path: str) -> str:
    return path


def add(path: str, text: str) -> None:
    store = SimpleVectorStore.from_persist_path(path) if os.path.exists(path) else SimpleVectorStore()
    store.add([TextNode(id_=text, text=text, embedding=[1.0, 2.0])])
    store.persist(path)


def texts(path: str) -> list[str]:
    return sorted(SimpleVectorStore.from_persist_path(path).data.embedding_dict) if os.path.exists(path) else []
