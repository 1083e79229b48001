"""Runs in processes of its own, which decide what to replay in which order, and what the outcome means."""
