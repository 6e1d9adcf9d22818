"""The numbers of a run's inputs.

The inputs of the first source are numbered from 0, those of the second from `STRIDE`, and so on. Inputs that are
aborted on purpose are numbered in the same way from `BAIT` on. Every input of an application has its number in the
record header `input-number`, in decimal digits. The application need not look at it.
"""

NUMBER = "input-number"
STRIDE = 10**10
BAIT = 10**11
SOURCES_MAX = 8
