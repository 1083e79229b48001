"""Makes two requests compete for one row: as two different users, and with enough left for only one of them."""
