"""``fencepost.race``: explores the schedules of a few functions on a real database, within an ordinary test."""
