"""The threads that work for a replay. ``lost`` has those that a fork lacks, and ``turns`` those that it starts."""
