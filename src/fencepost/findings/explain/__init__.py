"""The explanation of each kind of bug, for ``fencepost explain`` and ``docs/kinds.md``.

The texts and their examples are data in ``kinds/``. ``catalog`` reads them, ``document`` arranges them, and
``highlight`` colors them. ``python -m fencepost.findings.explain > docs/kinds.md`` updates the manual.
"""
