"""The explanation of each label, for ``fencepost explain`` and ``docs/kinds.md``.

The texts and their examples are data in ``kinds/`` and ``labels.toml``. ``texts`` reads them, ``document`` arranges
them, and ``highlight`` colors them.
``python -m fencepost.findings.explain > docs/kinds.md`` updates the manual.
"""
