"""Break a long progress line, so that each part fits into a terminal or the log of a CI job.

A line is broken between its clauses, and only a clause that is too long is broken between its words. Nothing is left
out, and a word such as a path stays whole, so that it can be copied.
"""

import re
import textwrap

WIDTH = 120
_AFTER_CLAUSE = re.compile(r"(?<=;) ")


def fitted(text: str, *, margin: str = "") -> str:
    """Return the lines of a text, of which the first begins with `margin` and the others are indented further."""
    if len(margin) + len(text) <= WIDTH:
        return margin + text
    indent = " " * (len(margin) + 2)
    width = WIDTH - len(indent)
    lines: list[str] = []
    for clause in _AFTER_CLAUSE.split(text):
        if lines and len(lines[-1]) + 1 + len(clause) <= width:
            lines[-1] += f" {clause}"
        else:
            lines += textwrap.wrap(clause, width, break_long_words=False, break_on_hyphens=False)
    return margin + f"\n{indent}".join(lines)
