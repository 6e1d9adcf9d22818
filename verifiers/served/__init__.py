"""Compare what a read_committed consumer would get from each replica of a compacted partition.

Each broker cleans its own replica, so healthy replicas have different batches. They must still agree on the last value
of each key, and on how each transaction ended. They do not if the cleaner has removed a marker or a tombstone from the
leader before a follower fetched it:

    leader      0: x=1   1: abort   2: y=1   3: commit        cleaned:   2: y=1   3: commit
    follower    0: x=1              2: y=1   3: commit        x=1 is committed here

`differences` reads the logs and keeps the evidence, without keys and values; `findings` says which replica is wrong.
"""
