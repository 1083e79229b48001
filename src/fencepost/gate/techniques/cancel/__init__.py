"""The technique ``cancel``: the task of a call is cancelled.

``cancellation`` runs one such trial. ``with_cancellation`` adds a cancellation to the fault of any other technique.
"""
