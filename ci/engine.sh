#!/usr/bin/env bash
# A Docker engine that answers, and Compose v2. An engine that answers is left as it is.
# shellcheck source=lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

engine_log=$home/engine.log

engine_answers() { docker info --format '{{.ServerVersion}}' 2>/dev/null | grep -q .; }
compose_v2() { docker compose version --short 2>/dev/null | grep -qE '^v?([2-9]|[1-9][0-9])'; }

start_engine() {
  local pid='' deadline=$((SECONDS + 60))
  if [ -d /run/systemd/system ] && systemctl cat docker >/dev/null 2>&1; then
    systemctl start docker 2>/dev/null || missing "the Docker engine did not start (see journalctl -u docker)"
  else
    mkdir -p "$home"
    setsid dockerd >"$engine_log" 2>&1 </dev/null 8>&- &
    pid=$!
    record engine "$pid"
  fi
  until engine_answers; do
    if [ -n "$pid" ] && ! kill -0 "$pid" 2>/dev/null; then
      missing "the Docker engine ended at its start: $(grep . "$engine_log" | tail -n 1 | cut -c -200) (see $engine_log)"
    fi
    if ((SECONDS >= deadline)); then
      [ -z "$pid" ] || kill -TERM "$pid"
      missing "the Docker engine did not answer within 60 s${pid:+ (see $engine_log)}"
    fi
    sleep 0.25
  done
}

if engine_answers && compose_v2; then
  there "Docker engine $(docker info --format '{{.ServerVersion}}'), Compose $(docker compose version --short)"
  exit 0
fi
may_install || missing "only $installers install and start one"
if [ -n "$dry_run" ]; then
  if ! compose_v2 || ! command -v dockerd >/dev/null; then would_add_newer_debian; fi
  command -v dockerd >/dev/null || engine_answers || would "install a Docker engine by apt-get"
  compose_v2 || would "install Compose v2 by apt-get"
  engine_answers || would "start the Docker engine"
  exit 0
fi

packages=()
if ! compose_v2 || ! command -v dockerd >/dev/null; then add_newer_debian; fi
engine_answers || command -v dockerd >/dev/null || packages+=("$(from_newer docker.io)" iptables)
if ! compose_v2; then
  apt_update
  # From Debian trixie on, the client is a package of its own, which the engine only recommends.
  if ! command -v docker >/dev/null && has_candidate docker-cli; then packages+=("$(from_newer docker-cli)"); fi
  if has_candidate docker-compose-v2; then packages+=(docker-compose-v2); else
    packages+=("$(from_newer docker-compose)")
  fi
fi
[ ${#packages[@]} = 0 ] || apt_install "${packages[@]}"
engine_answers || { say "starting the Docker engine"; start_engine; }
compose_v2 || missing "the packages that were installed have no Compose v2"
