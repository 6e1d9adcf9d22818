#!/usr/bin/env bash
# Runs a command of the image's build with the settings in mirrors.env and the certificates in certificates.pem, if these
# files are beside this script. mirrors.env is read as `docker run --env-file` reads it: NAME=VALUE, without quotes.
set -eu
here=$(dirname "$0")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

if [ -f "$here/mirrors.env" ]; then
  number=0
  while IFS= read -r line || [ -n "$line" ]; do
    line=${line%$'\r'} number=$((number + 1))
    line=${line#$'\xef\xbb\xbf'}
    if [[ $line =~ ^[[:space:]]*([A-Za-z_][A-Za-z0-9_]*)=(.*)$ ]]; then
      name=${BASH_REMATCH[1]} value=${BASH_REMATCH[2]}
      export "$name=$value"
      case $name in HTTP_PROXY | HTTPS_PROXY | NO_PROXY) export "${name,,}=$value" ;; esac # apt reads only these
    elif ! [[ $line =~ ^[[:space:]]*(#|$) ]]; then
      echo "mirrors.env: line $number; allowed: NAME=VALUE, or a comment" >&2
      exit 2
    fi
  done <"$here/mirrors.env"
fi

export UV_SYSTEM_CERTS=1 APT_CONFIG=$work/apt.conf
[ -z "${UV_DEFAULT_INDEX:-}" ] || export PIP_INDEX_URL=$UV_DEFAULT_INDEX
chmod 755 "$work" # apt downloads as another user
touch "$APT_CONFIG"
for file in /etc/ssl/certs/ca-certificates.crt "$here/certificates.pem"; do
  [ ! -f "$file" ] || cat "$file" >>"$work/certificates.pem"
done
if [ -f "$work/certificates.pem" ]; then
  export SSL_CERT_FILE=$work/certificates.pem PIP_CERT=$work/certificates.pem
  echo "Acquire::https::CAInfo \"$SSL_CERT_FILE\";" >>"$APT_CONFIG"
fi
if [ -n "${DEBIAN_MIRROR:-}" ]; then
  # apt decodes a URL before it parses it, and then prints a part of the password. So it gets that in a file.
  if [[ $DEBIAN_MIRROR =~ ^(https?://)([^:]*):(.*)@([^@]*)$ ]]; then
    DEBIAN_MIRROR=${BASH_REMATCH[1]}${BASH_REMATCH[4]}
    login="login ${BASH_REMATCH[2]} password ${BASH_REMATCH[3]}"
    printf 'machine %s %b\n' "$DEBIAN_MIRROR" "${login//%/\\x}" >"$work/auth.conf"
    echo "Dir::Etc::netrc \"$work/auth.conf\";" >>"$APT_CONFIG"
  fi
  # Over HTTPS, apt takes a host of no_proxy for the proxy.
  host=${DEBIAN_MIRROR#*://} && host=${host%%[:/]*}
  IFS=', ' read -ra direct <<<"${no_proxy:-}"
  for each in "${direct[@]}"; do
    [[ .$host != *".${each#.}" ]] || echo "Acquire::https::Proxy::$host \"DIRECT\";" >>"$APT_CONFIG"
  done
  echo "deb $DEBIAN_MIRROR $(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release) main" >"$work/sources.list"
  echo "Dir::Etc::SourceList \"$work/sources.list\"; Dir::Etc::SourceParts \"/dev/null\";" >>"$APT_CONFIG"
fi
"$@"
