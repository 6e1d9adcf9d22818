#!/usr/bin/env bash
# Makes the Python environment of a checkout, and runs `onceproof setup` with these arguments. With ONCEPROOF_PYTHON, the
# environment exists and is not made.
#
# Only the base of the environment is made here. Setup adds the rest beside its other tasks, up to the extent of
# python.sh that ONCEPROOF_VENV_EXTENT names: `runs`, or by default `all`.
#
# Exit status: 0 everything is there, 2 something is missing and cannot be installed here (the last line says what), 3 a
# download or a build failed.
# shellcheck source=lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

[ "$(uname -s)" = Linux ] || missing "Linux: $(uname -s) is not supported yet"
[ -z "$dry_run" ] || set -- "$@" --dry-run
[ -z "${ONCEPROOF_NO_INSTALL:-}" ] || set -- "$@" --no-install
if [ -z "${ONCEPROOF_PYTHON:-}" ]; then
  export ONCEPROOF_VENV_EXTENT=${ONCEPROOF_VENV_EXTENT:-all}
  case " $* " in
    *" --dry-run "*)
      ONCEPROOF_DRY_RUN=1 bash "$ci/python.sh" base
      [ -x "$python" ] || exit 0
      ;;
    *" --no-install "*) [ -x "$python" ] || missing "the Python environment in .venv" ;;
    *) bash "$ci/python.sh" base ;;
  esac
else
  unset ONCEPROOF_VENV_EXTENT
fi
exec "$python" -m onceproof.cli.main setup "$@"
