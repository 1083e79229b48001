"""Prints ``docs/kinds.md``."""

from fencepost.explain.document import docs_page, markdown

print(markdown(docs_page()))
