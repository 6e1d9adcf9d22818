"""Remember which tests have passed and what they used, so that only those which a change affects run again.

What a test uses is a set of keys:

    verifiers/judge.py::judge     a function or method that it executed
    verifiers/judge.py::          what a module does when it is imported: constants, classes and signatures
    docs/catalogue.md             a file that it read, or a module that one of its child processes imported
    scenarios/bugs/               the names in a folder that it listed
    *programs                     a group of files whose use cannot be observed; `tree.GROUPS` has them
    *applications/flink           an example, if it read one of that example's files

`plugin` records them, `changes` says which keys differ since a pass, and `plan` chooses the tests for a time.
"""
