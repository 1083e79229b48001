"""Records and simulates what a process does to its disk."""
