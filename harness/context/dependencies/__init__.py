"""The further servers of an application: their processes, the links to them, and the refusal of all others."""
