"""What exists only so that programs written against a release keep working (docs/reference/compatibility.md).

No other code imports from here. `onceproof/__init__.py` installs `finder`, which gives old names to modules and classes
as they are imported, by the tables in `names/`. The other modules are what those tables point to.
"""
