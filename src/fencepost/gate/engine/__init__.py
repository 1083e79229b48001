"""Runs calls on the code under test, and checks them against its model."""
