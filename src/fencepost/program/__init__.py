"""A failure, told as a program on the library under test."""
