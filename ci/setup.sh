#!/usr/bin/env bash
# Makes the Python environment of a checkout, and then runs `onceproof setup` with these arguments. With
# ONCEPROOF_PYTHON, the environment exists and is not made.
#
# Exit status: 0 everything is there, 2 something is missing and cannot be installed here (the last line says what), 3 a
# download or a build failed.
# shellcheck source=lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

[ "$(uname -s)" = Linux ] || missing "Linux: $(uname -s) is not supported yet"
[ -z "$dry_run" ] || set -- "$@" --dry-run
[ -z "${ONCEPROOF_NO_INSTALL:-}" ] || set -- "$@" --no-install
if [ -z "${ONCEPROOF_PYTHON:-}" ]; then
  case " $* " in
    *" --dry-run "*)
      ONCEPROOF_DRY_RUN=1 bash "$ci/python.sh"
      [ -x "$python" ] || exit 0
      ;;
    *" --no-install "*) [ -x "$python" ] || missing "the Python environment in .venv" ;;
    *) bash "$ci/python.sh" ;;
  esac
fi
exec "$python" -m onceproof.cli.main setup "$@"
