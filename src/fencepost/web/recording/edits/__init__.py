"""``--fencepost-changed``: tells which requests cannot reach anything that differs from a Git revision.

``git`` lists the changed files, and ``files`` says of what sort each is. ``definitions`` divides a module into parts,
and compares two versions. ``impact`` has the design: it follows the ``references`` to the changed parts, as far as the
``conventions`` of the frameworks allow, and adds their ``callees``. ``watch`` then sees which requests use one of
those, by means of ``marks``.
"""
