"""The live part of a run with episodes. The trial of `init` uses the same `outputs`, `rig` and `measuring`.

commit_pace  says what the program's commits show
outputs      reads all tables and topics of the program
responses    reads the responses to its requests as further tables
rig          sends single episodes, and waits for their effects
run_effects  compares what the outputs hold with the standard, and stores it
measuring    measures the standard, and the ends of other histories
last_wait    waits until the differences are final
conduct      leads a run through these phases
lookout      ends the faults of a battery early
control      repeats the load without faults
"""
