"""Tests that need the MySQL drivers in C."""
