"""Read the user's samples as tools export them, with their schemas.

A load file's name and description say how to read it. A sample file has no description, so its content decides.
Where two readings are plausible, the file is refused with the options that choose between them.
"""
