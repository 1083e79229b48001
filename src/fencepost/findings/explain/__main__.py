"""Prints ``docs/kinds.md``."""

from fencepost.findings.explain.document import docs_page, markdown

if __name__ == "__main__":
    print(markdown(docs_page()))
