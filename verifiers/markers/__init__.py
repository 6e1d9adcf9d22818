"""Which marker ends which transaction, and what is wrong with them, for a run and for an audit.

A decision is a record PrepareCommit or PrepareAbort in __transaction_state. A span is what one producer id wrote into
one partition up to one of its markers. In each partition, the markers of a producer id must be those of the decisions
that name the partition: one for each, in the same order, of the same kind and epoch. Coordinators send markers again,
so one that repeats the previous one is legal if there is nothing between them.

    decisions on output/3   commit 7, commit 8, abort 9
    log of output/3         [0..9] commit 7   commit 7   [12..20] commit 8   abort 9          matched
                            [0..9] commit 7   [11..15] commit 7   [17..20] commit 8           the second one is torn
                            [0..9] commit 7   [11..20] abort 9                                commit 8 has no marker
"""
