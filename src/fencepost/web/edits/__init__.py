"""``--fencepost-changed``: tells which requests run code that differs from a Git revision.

``git`` lists the files, ``functions`` compares two versions of a module, and ``watch`` sees the changed functions run.
Where it is not certain which requests an edit affects, all are examined.
"""
