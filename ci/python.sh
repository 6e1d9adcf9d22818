#!/usr/bin/env bash
# The Python environment of a checkout, in .venv: the hashed requirements of requirements.lock, then the project itself.
#
#   ci/python.sh [base|runs|all]
#
# `all`, the default, is the whole lock. `runs` leaves out the tools for development: it has the packages that
# ci/runs.txt names. `base` also leaves out PySpark, which takes longer than all the others, so that `onceproof setup`
# can start and fetch it beside everything else. An environment only grows, from one of these extents to a later one.
#
# Its interpreter is PYTHON, or one of the machine that the project supports, or else conda-forge's in the cache. It needs
# no root, and writes only to the checkout and the cache.
# shellcheck source=lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
cd "$project"

extent=${1:-all}
case $extent in
  base) what="the Python environment in .venv" action="make $what" ;;
  runs) what="PySpark" action="install $what into .venv" ;;
  all) what="PySpark and the tools for development" action="install $what into .venv" ;;
  *) echo "ci/python.sh: $extent: allowed: base, runs, all" >&2; exit 2 ;;
esac
stamp=$(cat requirements.lock pyproject.toml "$ci/runs.txt" | sha256sum | cut -d' ' -f1)-$PWD

# look: sets `had` to the extent of .venv, `current` if it was made from these files, and `enough` if it has $extent.
look() {
  local noted=
  had='' current='' enough=''
  [ ! -x .venv/bin/python ] || [ ! -e .venv/.onceproof ] || read -r had noted <.venv/.onceproof || true
  case $had in '' | base | runs) ;; *) had=all ;; esac
  case $had-$extent in all-* | runs-runs | ?*-base) enough=1 ;; esac
  [ "$noted" != "$stamp" ] || current=1
}
look
if [ -n "$current" ] && [ -n "$enough" ]; then there "$what"; exit 0; fi
[ "$had-$extent" != runs-all ] || action="install the tools for development into .venv"

# first OLDEST NEWEST PROGRAM...: the first of these interpreters with such a minor version; nothing if there is none.
first() {
  local test="import sys; assert (3, $1) <= sys.version_info[:2] <= (3, $2); print(sys.executable)" candidate
  for candidate in "${@:3}"; do "$candidate" -c "$test" 2>/dev/null && return; done
  return 0
}

base=$(first 11 99 .venv/bin/python ${PYTHON:+"$PYTHON"})
[ -n "$base" ] || base=$(first 11 13 python3 python3.13 python3.12 python3.11)
any=${base:-$(first 8 99 ${PYTHON:+"$PYTHON"} python3 python3.14 python3.10 python3.9 python3.8)}
[ -n "$any" ] || missing "Python 3.8 or later (Debian or Ubuntu: apt-get install python3)"
would "$action" && exit 0

# `make test` runs this script twice at a time. The second one waits here, and then finds everything done.
mkdir -p .venv
exec 9>.venv/.onceproof.lock
! command -v flock >/dev/null || flock --wait 1800 9 || missing "$what: another process is still installing into .venv after 1800 s"
look
if [ -n "$current" ] && [ -n "$enough" ]; then exit 0; fi
[ -z "$enough" ] || extent=$had

work=$home/tools/onceproof-$$-python
mkdir -p "$work" 2>/dev/null || missing "a cache that can be written: $home (ONCEPROOF_HOME chooses another one)"
trap 'rm -rf "$work"' EXIT
export TMPDIR=$work UV_CACHE_DIR=${UV_CACHE_DIR:-$home/uv}
[ ! -d /etc/ssl/certs ] || export UV_SYSTEM_CERTS=${UV_SYSTEM_CERTS:-1}
# PySpark is published as source only. Its 450 MB of jars are compressed already, so the wheel need not compress them.
printf '[bdist_wheel]\ncompression = stored\n' >"$work/setuptools.cfg"
export DIST_EXTRA_CONFIG=${DIST_EXTRA_CONFIG:-$work/setuptools.cfg}

# Reads what uv says. Prints a line for each package of 10 MiB or more that has arrived, and keeps the rest for a failure.
progress() {
  local line verb name size begun=0 ended=0 sizes=
  while IFS= read -r line; do
    read -r verb name size <<<"$line"
    case $verb in
      Downloading) [[ $size != \([0-9][0-9]*MiB\) ]] || begun=$((begun + 1)) sizes+=" $name$size" ;;
      Downloaded)
        [[ $sizes == *" $name("* ]] || continue
        ended=$((ended + 1)) size=${sizes#* "$name"(}
        say "downloaded $name (${size%%)*}); large packages left: $((begun - ended))"
        ;;
      Building) say "building a wheel of ${name%%==*}" ;;
      Resolved | Built) ;;
      *) printf '%s\n' "$line" >&3 ;;
    esac
  done 3>"$work/said"
}

# fetching WHAT COMMAND...: runs pip or uv. If that fails, one line has the end of what it said, without credentials.
fetching() {
  "${@:2}" 2>&1 9>&- | progress && return
  printf 'setup: failed: %s: %s (UV_DEFAULT_INDEX names a mirror)\n' "$1" \
    "$(sed -E 's#://[^[:space:]]*@#://***@#g' "$work/said" | tr -s '[:space:]' ' ' | tail -c 400 | sed 's/ $//')" >&2
  exit 3
}

# The entries of the lock for this extent. A run needs some of them only on the platforms of their marker in runs.txt.
awk -v extent="$extent" '
  NR == FNR { marker[$1] = substr($0, length($1) + 1); next }
  extent == "all" { print; next }
  /^[a-z]/ {
    name = $1; sub(/==.*/, "", name)
    keep = (name in marker) && (extent == "runs" || name != "pyspark")
    if (keep && $2 != ";") $1 = $1 marker[name]
  }
  keep' "$ci/runs.txt" requirements.lock >"$work/requirements.txt"
hashed=(--color never --require-hashes --python .venv/bin/python)

if [ -n "$current" ]; then
  # Only `install`, since `sync` would remove the project from under the setup that is running.
  [ -n "${ONCEPROOF_PYTHON:-}" ] || say "will $action"  # otherwise that setup has said it
  # An install that was interrupted may have left a part of PySpark.
  [ "$had" != base ] || hashed+=(--reinstall-package pyspark)
  fetching "$what" .venv/bin/uv pip install "${hashed[@]}" --no-deps --requirement "$work/requirements.txt"
else
  say "making the Python environment in .venv"
  # pip is preferred for getting uv, because it reads the machine's settings for a package index.
  # It starts seconds sooner with the bytecode that it was installed with, which a prefix would hide.
  pip=() with_own_bytecode=(env -u PYTHONPYCACHEPREFIX "$any" -B)
  if .venv/bin/uv --version >/dev/null 2>&1; then
    uv=.venv/bin/uv
  elif "${with_own_bytecode[@]}" -m pip --version >/dev/null 2>&1; then
    pip=("${with_own_bytecode[@]}" -m pip)
  elif "$any" -m venv "$work/pip" >/dev/null 2>&1; then
    pip=("$work/pip/bin/python" -m pip)
  else
    uv=$("$any" -B "$ci/bootstrap.py" uv "$work")
  fi
  if [ ${#pip[@]} != 0 ]; then
    [ -z "${UV_DEFAULT_INDEX:-}" ] || export PIP_INDEX_URL=${PIP_INDEX_URL:-$UV_DEFAULT_INDEX}
    [ -z "${SSL_CERT_FILE:-}" ] || export PIP_CERT=${PIP_CERT:-$SSL_CERT_FILE}
    fetching uv env PIP_USER=0 PIP_REQUIRE_VIRTUALENV=0 "${pip[@]}" --disable-pip-version-check --no-cache-dir --quiet \
      install --require-hashes --no-deps --no-compile --target "$work/uv" -r "$ci/uv.lock"
    uv=$work/uv/bin/uv
  fi
  [ -n "$base" ] || base=$("$any" -B "$ci/bootstrap.py" python "$work" "$uv" "$home/tools")

  [ "$base" -ef .venv/bin/python ] || "$uv" venv --quiet --no-project --allow-existing --python "$base" .venv
  fetching "the Python packages" "$uv" pip sync "${hashed[@]}" "$work/requirements.txt" "$ci/uv.lock"
  .venv/bin/uv pip install --quiet --python .venv/bin/python --no-build-isolation --no-deps --editable .
fi
echo "$extent $stamp" >.venv/.onceproof
# The cache would keep 2.6 GB. PySpark's wheel stays, for the next checkout, and everything does while uv is in use.
[ "$extent" = base ] || [ "$UV_CACHE_DIR" != "$home/uv" ] ||
  UV_LOCK_TIMEOUT=1 .venv/bin/uv cache prune --quiet --ci 2>/dev/null || true
