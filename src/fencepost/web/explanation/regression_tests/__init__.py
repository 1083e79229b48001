"""Writes the source of a regression test for a finding. ``web/regression`` has the fixture that it uses."""
