"""Turns the results into the summary, the files and the exit status."""
