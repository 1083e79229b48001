"""Sphinx configuration. Build the site with ``tox run -e docs``."""

project = html_title = "Fencepost"
extensions = ["myst_parser"]
html_theme = "furo"
myst_heading_anchors = 3
html_show_copyright = False
