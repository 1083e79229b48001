"""What the harness tells its user: the report on a failure, its regression test, and what is left unchecked."""
