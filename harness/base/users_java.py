"""Give a user's programs the Java that they would have without onceproof.

onceproof's own Java is in JAVA_HOME and on PATH, where PySpark and JPype look for it. What it has displaced is noted in
a variable, so that child processes can undo the change too.
"""

import json
import os
import shutil
from pathlib import Path

VARIABLE = "ONCEPROOF_DISPLACED_JAVA"


def displace(home: Path) -> None:
    """Put a Java installation into JAVA_HOME and on PATH of this process."""
    on_path = shutil.which("java")
    is_on_path = on_path is not None and Path(on_path).resolve() == (home / "bin" / "java").resolve()
    users_home = os.environ.get("JAVA_HOME", "")
    os.environ["JAVA_HOME"] = str(home)
    if is_on_path and users_home in ("", str(home)):
        return
    os.environ[VARIABLE] = json.dumps({"ours": str(home), "users": users_home, "prepended": not is_on_path})
    if not is_on_path:
        os.environ["PATH"] = os.pathsep.join([str(home / "bin"), *os.get_exec_path()])


def environment() -> dict[str, str]:
    """Return the variables of this process with the user's Java. A user who has none gets onceproof's."""
    variables = dict(os.environ)
    if VARIABLE not in variables:
        return variables
    displaced = json.loads(variables.pop(VARIABLE))
    folders = os.get_exec_path()
    our_folder = f"{displaced['ours']}/bin"
    if displaced["prepended"] and our_folder in folders:
        folders.remove(our_folder)
    home = variables.get("JAVA_HOME", "")
    if home == displaced["ours"]:  # otherwise the user's code has set it since
        home = displaced["users"]
    has_home = bool(home and shutil.which(f"{home}/bin/java"))
    if not shutil.which("java", path=os.pathsep.join(folders)):
        if not has_home:
            return variables
        folders.insert(0, f"{home}/bin")
    variables["PATH"] = os.pathsep.join(folders)
    if has_home:
        variables["JAVA_HOME"] = home
    else:
        variables.pop("JAVA_HOME", None)
    return variables
