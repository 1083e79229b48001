"""What to try: the situations that a run must reach, and the states and calls that the tests draw or choose.

All of it follows from the models. Nothing here runs a program.
"""
