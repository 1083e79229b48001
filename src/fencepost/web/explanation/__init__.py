"""Turns a harmful run into a finding: its place, headline, timeline, advice and regression test.

Runs in an examiner.
"""
