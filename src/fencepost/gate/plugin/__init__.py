"""The pytest plugin behind ``fencepost gate``, in which each check is a test.

pytest contributes ``-k``, ``-x``, ``--collect-only`` and JUnit XML. It never runs the code under test: runners do.
"""

from pathlib import Path

INI_FILE = Path(__file__).with_name("gate.ini")
"""Replaces the user's configuration, and silences pytest's own reporting."""
