"""llama-index-core 0.14.26: killing the process while it persists an index destroys the previous index too.

What happens:
    The process leaves a truncated JSON file, and all embeddings have to be computed and paid for again.

Cause:
    `persist` in SimpleVectorStore (and in SimpleKVStore) overwrites the only copy of the index, which takes a while.

Reproduction:
    This script kills a process while it rewrites an index of 500 embeddings, and then tries to load the index.

Suggested fix:
    Write to `persist_path + ".new"`, and then call `fs.mv(persist_path + ".new", persist_path)`. This keeps the old
    index until the new one is complete.

Related:
    A user ran into this in #19696.
"""

import multiprocessing
import os
import tempfile

from llama_index.core.schema import TextNode
from llama_index.core.vector_stores import SimpleVectorStore


def save(path):
    store = SimpleVectorStore.from_persist_path(path)
    while True:
        store.persist(path)


if __name__ == "__main__":
    path, store = tempfile.mkdtemp() + "/vector_store.json", SimpleVectorStore()
    store.add([TextNode(id_=str(n), text="a text", embedding=[0.1] * 1536) for n in range(500)])
    store.persist(path)
    full_size = os.path.getsize(path)
    while os.path.getsize(path) == full_size:
        process = multiprocessing.Process(target=save, args=(path,))
        process.start()
        while os.path.getsize(path) == full_size:  # wait for a save to truncate the file
            pass
        process.kill()
        process.join()
    print(f"the file shrank from {full_size:,} to {os.path.getsize(path):,} bytes")
    try:
        print("embeddings:", len(SimpleVectorStore.from_persist_path(path).data.embedding_dict))
    except ValueError as error:
        print("loading the index fails:", error)
