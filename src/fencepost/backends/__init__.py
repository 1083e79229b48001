"""Connects each kind of storage to the scheduler: what is a step, what does it touch, and when does it wait?"""
