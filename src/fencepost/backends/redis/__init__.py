"""The backend for Redis, with any client that uses Python's sockets."""
