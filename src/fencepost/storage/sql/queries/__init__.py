"""Analyzes the templates of SELECT, INSERT, UPDATE and DELETE. Only this package imports sqlglot."""
