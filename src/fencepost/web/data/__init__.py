"""The types that pass between the processes of a run, and the channel that carries them."""
