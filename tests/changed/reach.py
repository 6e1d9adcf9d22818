"""The modules that a file of tests can reach by imports, including those inside of functions.

One session runs many files. So a module may be loaded only because an earlier test has needed it.
"""

from tests.changed.tree import folders_of


def reachable(records, files):
    """Return these Python files, their packages, and all that they import."""
    tree = records.tree
    reached = set()
    waiting = [file for file in files if file in tree.digests]
    while waiting:
        file = waiting.pop()
        if file in reached:
            continue
        reached.add(file)
        packages = (f"{folder}__init__.py" for folder in folders_of(file))
        waiting += [package for package in packages if package in tree.digests]
        waiting += records.subjects(file)
    return reached


def of_script(records, script):
    """Return a script and all that it imports, also from its own folder. Running it imports no package around it."""
    tree = records.tree
    folder = folders_of(script)[-1]
    units = records.units(tree.digests[script]).values()
    beside = {f"{folder}{name.partition('.')[0]}.py" for unit in units for name in unit["imports"]}
    return {script} | reachable(records, {*records.subjects(script)[1:], *beside})
