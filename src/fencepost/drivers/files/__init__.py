"""The patch of Python's file functions and file objects, and the operations that the patch reports."""
