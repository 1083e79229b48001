"""The evidence of a bug, as data: the exception that ends a check, what was wrong, and what had happened before."""
