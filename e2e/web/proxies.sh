#!/usr/bin/env bash
# Runs the configurations of docs/PROXIES.md in front of three nodes, which are
# killed, restarted and made to fall behind, and has browsers and other programs follow
# the stream through them. It needs root and the Debian packages listed below, and does
# not install them; `bash .ci/extended proxies` does.
#
#   bash e2e/web/proxies.sh               all tests, which take about 15 minutes
#   bash e2e/web/proxies.sh -run TestProxies/nginx
set -euo pipefail

cd "$(dirname "$0")/../.."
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
need firefox-esr firefox-esr --version
need nodejs node --version
need python3-requests python3 -c 'import requests'
if [ ${#missing[@]} -gt 0 ]; then
  echo "missing: apt-get install ${missing[*]}" >&2
  exit 1
fi
unshare --mount true || { echo "the full disk of TestBehind needs the right to mount" >&2; exit 1; }

go test ./e2e/web -count=1 -timeout 40m -run 'TestProxies|TestBehind|TestBrowsers|TestStreamsOverAnOutage|TestBoard' "$@" -proxies
