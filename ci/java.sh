#!/usr/bin/env bash
# Runs a command with the Java that onceproof chooses (harness/artifacts/java.py), which is downloaded if it is missing.
#
#   ci/java.sh [COMMAND...]
# shellcheck source=lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

JAVA_HOME=$("$python" -c '
import sys
from onceproof.cli import terminal
from onceproof.harness.artifacts import java
from onceproof.harness.base.errors import BadInput
try:
    with terminal.log_shown(quiet=False):
        print(java.use().home)
except BadInput as error:
    sys.exit(f"setup: missing: {error}")') || exit 2
export JAVA_HOME
[ "$(command -v java)" -ef "$JAVA_HOME/bin/java" ] || PATH=$JAVA_HOME/bin:$PATH
exec "$@"
