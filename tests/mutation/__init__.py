"""Who judges the judge: wrong implementations that must be found, and right ones that must not."""
