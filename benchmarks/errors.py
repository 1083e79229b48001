"""The error that ends a part of the benchmark."""


class BenchmarkError(Exception):
    """A measurement has failed, or its result is incorrect. Its time must not be reported."""
