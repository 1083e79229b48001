"""A second opinion on the reference models: TLA+ specifications of the same contracts. Run ``tox run -e tla``."""
