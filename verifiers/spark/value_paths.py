"""Parse paths into a decoded value: `$.items[0].id`, `$['x y']`, `value.items[*].id`.

The steps are those of Spark's `get_json_object`. Besides, `["it's"]` gives any name as a JSON string.
"""

import json
import re
from collections.abc import Sequence

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.applications.selector import nested_paths

Step = str | int | None
"""The name of a field, the index of an item, or None for all items."""

_STEP = re.compile(
    r"""\.(?P<name>[^.\[]+)
      | \['(?P<quoted>[^']+)'\]
      | \[(?P<json>"(?:[^"\\\x00-\x1f]|\\["\\/bfnrt]|\\u[0-9a-fA-F]{4})*")\]
      | \[(?P<index>[0-9]{1,9})\]
      | \[\*\]""",
    re.VERBOSE,
)


def parse_nested(path: str) -> list[list[Step]]:
    """Return the steps of each path in a selector's `$.payload | $.id`; none if it is empty. Raises as `parse` does."""
    return [parse(part, ["$"])[1] for part in nested_paths(path)] if path else []


def parse(path: str, roots: Sequence[str]) -> tuple[str, list[Step]]:
    """Return which of the roots a path begins with, and its steps. Raises BadInput for anything else."""
    root = next((each for each in roots if path.startswith(each)), "")
    steps: list[Step] = []
    at = len(root)
    while step := _STEP.match(path, at):
        if step["json"] or step["index"]:
            steps.append(json.loads(step["json"]) if step["json"] else int(step["index"]))
        else:
            steps.append(step["name"] or step["quoted"])
        at = step.end()
    if not root or at < len(path):
        raise BadInput(
            f"path {path!r:.200}: this is not a valid path to a field; allowed: {' or '.join(roots)}, then any of "
            ".NAME, ['NAME'], [INDEX], [*]"
        )
    return root, steps
