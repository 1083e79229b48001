"""The parts of the benchmark. Each module has a function ``measure`` that returns a table."""
