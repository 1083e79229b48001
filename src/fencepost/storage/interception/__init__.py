"""What the interceptors of all storages share: their interface, failpoints, and the trace of a call."""
