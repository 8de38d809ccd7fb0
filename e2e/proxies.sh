#!/usr/bin/env bash
# Runs the configurations of docs/PROXIES.md in front of three nodes, which are
# killed and restarted, and has a browser and other programs follow the stream
# through them. It needs the Debian packages listed below, and does not install them.
#
#   bash e2e/proxies.sh               all tests, which take a few minutes
#   bash e2e/proxies.sh -run TestProxies/nginx
set -euo pipefail

cd "$(dirname "$0")/.."
missing=()
need() { # The arguments are a package, and a command that succeeds if it is installed.
  local package=$1
  shift
  "$@" >/dev/null 2>&1 || missing+=("$package")
}
need nginx nginx -v
need haproxy haproxy -v
need varnish varnishd -V
need caddy caddy version
need chromium chromium --version
need python3-requests python3 -c 'import requests'
if [ ${#missing[@]} -gt 0 ]; then
  echo "missing: apt-get install ${missing[*]}" >&2
  exit 1
fi

go test ./e2e -count=1 -timeout 20m -run 'TestProxies|TestStreamsOverAnOutage|TestBoard' "$@" -proxies
