"""How a program is run: on a real SQLite file and a real socket, with its calls logged, and under faults."""
