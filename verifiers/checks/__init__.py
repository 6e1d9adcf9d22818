"""The checks: one question a file. They share frames through `evidence`, and do not import each other."""
