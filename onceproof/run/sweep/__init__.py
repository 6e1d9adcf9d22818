"""The sweep: record the operations of each sample, and put each fault at each of them, for one episode at a time.

operations          what the program sends to any server, and traps for it
kinds               the samples that cause the same operations
choice, budget      which trials there are, in which order, and for how long
bench               single episodes, and the waits for their effects
crew                the instances: one of each program runs, and trials stop it
tools               these three together
attempt             one trial
two_things          the trials in which two things happen at once; `pairs` and `situations` choose them
overlap             two episodes at once
paired, meetings    two steps of one episode in another order, at once, or in one batch
outage, backlog     a start while a server is away, and a fault amid waiting records
trying              any trial, and the evidence about its damage
sweep               all of them, until one has a finding
reach               what it has covered
"""
