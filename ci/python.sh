#!/usr/bin/env bash
# The Python environment of a checkout, in .venv: the hashed requirements of requirements.lock, then the project itself.
#
# Its interpreter is PYTHON, or one of the machine that the project supports, or else conda-forge's in the cache. It needs
# no root, and writes only to the checkout and the cache.
# shellcheck source=lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
cd "$project"

stamp=$(cat requirements.lock pyproject.toml | sha256sum | cut -d' ' -f1)-$PWD
if [ -x .venv/bin/python ] && [ "$(cat .venv/.onceproof 2>/dev/null)" = "$stamp" ]; then
  there "the Python environment in .venv"
  exit 0
fi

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
would "make the Python environment in .venv" && exit 0

say "making the Python environment in .venv"
work=$home/tools/onceproof-$$-python
mkdir -p "$work" 2>/dev/null || missing "a cache that can be written: $home (ONCEPROOF_HOME chooses another one)"
trap 'rm -rf "$work"' EXIT
export TMPDIR=$work UV_CACHE_DIR=${UV_CACHE_DIR:-$home/uv}
[ ! -d /etc/ssl/certs ] || export UV_SYSTEM_CERTS=${UV_SYSTEM_CERTS:-1}

# pip is preferred for getting uv, because it reads the machine's settings for a package index.
if .venv/bin/uv --version >/dev/null 2>&1; then
  uv=.venv/bin/uv
elif "$any" -m venv "$work/pip" >/dev/null 2>&1; then
  [ -z "${UV_DEFAULT_INDEX:-}" ] || export PIP_INDEX_URL=${PIP_INDEX_URL:-$UV_DEFAULT_INDEX}
  [ -z "${SSL_CERT_FILE:-}" ] || export PIP_CERT=${PIP_CERT:-$SSL_CERT_FILE}
  "$work/pip/bin/python" -m pip --disable-pip-version-check --no-cache-dir --quiet install --require-hashes --no-deps \
    -r "$ci/uv.lock"
  uv=$work/pip/bin/uv
else
  uv=$("$any" -B "$ci/bootstrap.py" uv "$work")
fi
[ -n "$base" ] || base=$("$any" -B "$ci/bootstrap.py" python "$work" "$uv" "$home/tools")

[ "$base" -ef .venv/bin/python ] || "$uv" venv --quiet --no-project --allow-existing --python "$base" .venv
"$uv" pip sync --quiet --require-hashes --python .venv/bin/python requirements.lock "$ci/uv.lock"
.venv/bin/uv pip install --quiet --python .venv/bin/python --no-build-isolation --no-deps --editable .
# The cache would keep 2.6 GB. PySpark's wheel stays, for the next checkout, and everything does while uv is in use.
[ "$UV_CACHE_DIR" != "$home/uv" ] || UV_LOCK_TIMEOUT=1 .venv/bin/uv cache prune --quiet --ci 2>/dev/null || true
echo "$stamp" >.venv/.onceproof
