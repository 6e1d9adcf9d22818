#!/usr/bin/env bash
# The images that are pulled, or made from packages. harness/artifacts/images.py builds the others.
#
#   ci/images.sh base|toxiproxy|postgresql|python|redis
#
# Where a registry answers, the base, which has a Java runtime, is pulled by its digest in harness/artifacts/hashes.json
# (BASE_IMAGE chooses another one, without a digest unless it names one); where none answers, root makes it from packages
# of Debian or Ubuntu. Toxiproxy is pulled only if TOXIPROXY_PULL names an image of it.
# shellcheck source=lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

base_tag=onceproof/jre:17
toxiproxy_tag=onceproof/toxiproxy:2.12.0
: "${BASE_IMAGE:=eclipse-temurin:17-jre}"
: "${TOXIPROXY_PULL:=}"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

present() { docker image inspect "$1" >/dev/null 2>&1; }

# pull_with_retries NAME: a registry that is busy is asked again. One that cannot be reached at all is not, since the
# image can then be made from packages.
pull_with_retries() {
  local pause_s said
  for pause_s in 0 1 4; do
    sleep $pause_s
    if said=$(timeout --foreground 60 docker pull --quiet "$1" 2>&1); then return; fi
    grep -qiE 'too ?many ?requests|unexpected HTTP status: 5|connection reset|TLS handshake timeout' <<<"$said" || return 1
  done
  return 1
}

# pull NAME TAG: fails if the name is empty or no registry has it. Docker compares an image with its digest.
pull() {
  local name=$1 digest
  [ -n "$name" ] || return 1
  digest=$(pinned "$name")
  [ -z "$digest" ] || name=${name%:*}@$digest
  pull_with_retries "$name" || return 1
  case $name in *@sha256:*) ;; *) not_pinned "image $name" ;; esac
  docker tag "$name" "$2"
  record image "$name"
  say "pulled $name as $2"
}

if [ "$host_id" = debian ]; then suite=bookworm components=main; else suite=$host_suite components=main,universe; fi

# from_packages TAG PACKAGE,PACKAGE: an image of Debian or Ubuntu with these packages.
from_packages() {
  command -v mmdebstrap >/dev/null || apt_install mmdebstrap
  say "making $1 from packages of $suite"
  mmdebstrap --quiet --variant=minbase --components="$components" --include="$2" "$suite" "$work/base.tar"
  docker import "$work/base.tar" "$1" >/dev/null
}

# base_image: BASE_IMAGE, or one of packages where it cannot be pulled.
base_image() {
  local tag=$base_tag name=$BASE_IMAGE packages=openjdk-17-jre-headless,ca-certificates,procps
  if present "$tag"; then there "image $tag"; return; fi
  local otherwise=
  ! may_install || otherwise=", or make it from packages of $suite"
  if would "pull $name as $tag$otherwise"; then return; fi
  if pull "$name" "$tag"; then return; fi
  may_install || missing "image $tag: no registry answers for $name, and only $installers make it from packages"
  from_packages "$tag" "$packages"
}

# postgresql_image: POSTGRESQL_PULL, or one of packages where it cannot be pulled. A user who cannot make one pulls
# postgres:17 by default. Only runs that keep outputs there need it, and make it then.
postgresql_image() {
  local tag=onceproof/postgresql
  if present "$tag"; then there "image $tag"; return; fi
  may_install || : "${POSTGRESQL_PULL=postgres:17}"
  if pull "${POSTGRESQL_PULL:-}" "$tag"; then return; fi
  may_install || missing "image $tag: it was not pulled (POSTGRESQL_PULL=$POSTGRESQL_PULL), and making it needs root on Debian or Ubuntu"
  from_packages "$tag" postgresql
}

# python_image: a base for compose/unprivileged/Dockerfile, which its test builds.
python_image() {
  local tag=onceproof/python
  if present "$tag" || pull python:3.13-slim-bookworm "$tag"; then return; fi
  may_install || missing "image $tag: no registry answers, and only $installers make it from packages"
  from_packages "$tag" python3,python3-venv,ca-certificates
}

# redis_image: for the test of applications/compose.
redis_image() {
  local tag=onceproof/redis
  may_install || : "${REDIS_PULL=redis:7}"
  if present "$tag" || pull "${REDIS_PULL:-}" "$tag"; then return; fi
  may_install || missing "image $tag: it was not pulled (REDIS_PULL=$REDIS_PULL), and only $installers make it from packages"
  from_packages "$tag" redis-server
}

case ${1:-} in
  base) base_image ;;
  toxiproxy) pull "$TOXIPROXY_PULL" "$toxiproxy_tag" || say "$TOXIPROXY_PULL was not pulled" ;;
  postgresql) postgresql_image ;;
  python) python_image ;;
  redis) redis_image ;;
  *) echo "ci/images.sh: ${1:-}: allowed: base, toxiproxy, postgresql, python, redis" >&2; exit 2 ;;
esac
