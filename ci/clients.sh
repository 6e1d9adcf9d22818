#!/usr/bin/env bash
# Go, Node.js and npm, for the copiers in applications/clients. Nothing else needs them, so setup.sh does not run this.
# shellcheck source=lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

# From 1.21 on, Go downloads the toolchain that a go.mod asks for.
go_oldest=21 node_oldest=18
go_minor() { go version 2>/dev/null | sed -nE 's/^go version go1\.([0-9]+).*/\1/p'; }
go_enough() { local minor; minor=$(go_minor); [ -n "$minor" ] && [ "$minor" -ge $go_oldest ]; }
node_major() { node --version 2>/dev/null | sed -nE 's/^v([0-9]+).*/\1/p'; }
node_enough() {
  local major
  major=$(node_major)
  [ -n "$major" ] && [ "$major" -ge $node_oldest ] && command -v npm >/dev/null
}

install_go() {
  if go_enough; then there "Go 1.$(go_minor)"; return; fi
  may_install || missing "Go 1.$go_oldest or later (Debian or Ubuntu: apt-get install golang-go)"
  [ -z "$dry_run" ] || would_add_newer_debian
  if would "install Go 1.$go_oldest or later by apt-get"; then return; fi
  add_newer_debian
  apt_install "$(from_newer golang-go)"
  go_enough || missing "Go 1.$go_oldest or later first on PATH (found $(go version || echo none))"
}

install_node() {
  if node_enough; then there "Node.js $(node_major) and npm"; return; fi
  may_install || missing "Node.js $node_oldest or later and npm (Debian or Ubuntu: apt-get install nodejs npm)"
  if would "install Node.js and npm by apt-get"; then return; fi
  apt_install nodejs npm
  node_enough || missing "Node.js $node_oldest or later first on PATH (found $(node --version || echo none))"
}

install_node
install_go
