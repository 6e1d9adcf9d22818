"""Find out by experiment whether episodes fit a program, and with which fields renamed.

candidates   the sets of fields that may be ids; names and formats only say which are tried first
fit          how far renamed copies have acted as the samples did
search       which renaming is tried next
conduct      sends the samples as they are, then copies of them, and then a small load
swaps        sends the samples that nothing orders in both orders
"""
