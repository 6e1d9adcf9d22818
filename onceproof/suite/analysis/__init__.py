"""The write-up of a folder of runs: the conclusion, each finding with its mechanism, the method, and the limits.

It says only what the runs show. A setup is recommended only if the scenario held on it in every run, and a fix that no
run shows is called "on record". A bug is not called known on a version that is recorded as fixed. The anomaly of a
negative control is no finding. Of a shared run, only the fault during which the anomaly arose is named, and a run with
that fault alone is preferred as the example.
"""
