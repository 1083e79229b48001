"""The ``fencepost`` command.

``parser`` defines the command line, ``config`` adds the defaults from pyproject.toml, and ``options`` holds the result.
``main`` then imports the module of the one command that was asked for, and calls its ``run(options)``.
"""
