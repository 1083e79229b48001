"""Sphinx configuration. Build the site with ``tox run -e docs``."""

project = html_title = "Fencepost"
extensions = ["myst_parser", "sphinx.ext.autodoc", "sphinx.ext.napoleon", "sphinxcontrib.mermaid"]
html_theme = "furo"
html_show_copyright = False
html_static_path = ["_static"]
html_css_files = ["tables.css"]
myst_heading_anchors = 4
myst_fence_as_directive = ["mermaid"]  # GitHub draws such a block, too

add_module_names = False
autodoc_member_order = "bysource"
autodoc_inherit_docstrings = False
python_use_unqualified_type_names = True
maximum_signature_line_length = 90
toc_object_entries_show_parents = "hide"

# The site builds without a network, so it has no links into the documentation of Python.
nitpick_ignore_regex = [
    ("py:class", r"(asyncio|collections\.abc|contextlib|os|pathlib)\.\w[\w.]*"),
    # These pages are not a part of the site, so a link to one shows only its path.
    ("myst", r".*(benchmarks/README|examples/fastapi)"),
    # These internal types occur in public signatures.
    ("py:class", r"fencepost\.base\.declarations\.DeclaredEffect|FunctionT"),
    ("py:class", r"fencepost\.findings\.diagnostics\.Diagnostic"),
]
