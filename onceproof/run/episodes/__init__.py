"""The live part of a run with episodes. The trial of `init` uses the same `outputs` and `rig`.

commit_pace  says what the program's commits show
outputs      reads all tables and topics of the program
responses    reads the responses to its requests as further tables
rig          sends single episodes, and waits for their effects
run_effects  compares what the outputs hold with the standard, and stores it
conduct      measures the standard, and waits for the effects of the load
control      repeats the load without faults
"""
