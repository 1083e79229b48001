"""The virtual clock: the time and the sleeps of the code under test, and the clocks of the servers that follow it."""
