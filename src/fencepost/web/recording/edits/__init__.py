"""``--fencepost-changed``: tells which tests cannot reach the code that differs from a Git revision.

``git`` lists the files, and ``functions`` compares two versions of a module. ``impact`` has the design: it follows the
``references`` to the changed functions. ``watch`` then sees which tests enter that code, by means of ``marks``.
"""
