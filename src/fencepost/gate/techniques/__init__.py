"""The techniques for check files. Each is one module or one package, with the name that it has on the command line.

The only other module is ``base``, their common interface. A package has its ``Technique`` in the module ``technique``.

Code that several techniques need belongs in ``gate.building_blocks``. The techniques that apply only to exercises or to
whole workers are in ``gate.exercises`` and ``gate.workers``.
"""
