"""Mutation tests: Fencepost must find every broken copy of the exercises' solutions, and accept every correct one."""
