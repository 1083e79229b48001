"""The techniques. Each has a module that says what it does to a call; ``base`` has their common interface."""
