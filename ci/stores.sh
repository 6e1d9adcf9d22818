#!/usr/bin/env bash
# MariaDB, Redis, MongoDB, rsyslog and other programs that long tests need. Without them, these tests are skipped.
# shellcheck source=lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

if ! would "fetch Redis, Valkey and MongoDB from conda-forge"; then
  (cd "$(dirname "${BASH_SOURCE[0]}")/.." && .venv/bin/python -m tests.servers) ||
    say "missing: Redis, Valkey or MongoDB, whose tests are therefore skipped"
fi

packages=()
# The packages -core have the programs without a service, and without a database of the machine.
{ [ -x /usr/sbin/mariadbd ] && command -v mariadb >/dev/null; } || packages+=(mariadb-server-core mariadb-client-core)
compgen -G '/usr/lib/*/rsyslog/omelasticsearch.so' >/dev/null || packages+=(rsyslog rsyslog-kafka rsyslog-elasticsearch)
command -v mvn >/dev/null || packages+=(maven)
command -v node >/dev/null || packages+=(nodejs)
[ -e /usr/share/i18n/locales/tr_TR ] || packages+=(locales)
if [ ${#packages[@]} = 0 ]; then
  there "the programs of the long tests"
  exit 0
fi
if ! may_install; then
  say "missing: programs of the long tests, which are therefore skipped (Debian: apt-get install ${packages[*]})"
  exit 0
fi
would "install ${packages[*]} by apt-get" && exit 0
apt_install "${packages[@]}"
