"""What the models leave out: faults, races, invalid arguments, callbacks, files, durability and the network."""
