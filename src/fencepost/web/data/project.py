"""The location of the project under test."""

import os

PROJECT_DIRECTORY = os.path.abspath(os.curdir)
"""Where pytest has started. It is read when the plugin is imported, since a test may change the working directory."""
