"""Helpers that know nothing about storage, schedules or bugs."""
