"""The technique ``versions``: two versions of a library share one storage.

``process`` runs each version in an interpreter of its own.
"""
