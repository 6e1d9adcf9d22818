"""Drawn services without a cluster: sagas, outboxes, counters and batches, whose true damage is known.

    python -m tests.drawn.services --seed 1 --count 2000
    python -m tests.drawn.services --show 1000017

A `Service` is a design, and a `World` is one start of it, with the interface of the rig. Only `judging.py` knows the
judge, and `truth.py` works from the world's data alone.
"""
