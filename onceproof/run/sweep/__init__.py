"""The sweep: record the operations of each sample, and put each fault at each of them, for one episode at a time.

operations    what the program sends to any server, and traps for it
kinds         the samples that cause the same operations
choice        which trials there are, and in which order
bench         single episodes, and the waits for their effects
crew          the instances: one of each program runs, and trials stop it
attempt       one trial
sweep         all of them, until one has a finding
"""
