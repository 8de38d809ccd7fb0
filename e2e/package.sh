#!/usr/bin/env bash
# Builds a release for this machine, and tests its files.
#
#   bash e2e/package.sh            installs the package on a clean Debian system, and runs its life cycle there:
#                                  start, upgrade, remove, install again, purge
#   bash e2e/package.sh --image    compares the image of the release with the Dockerfile's
#
# The first needs root, and Debian's mmdebstrap and systemd-container. The second needs Docker.
set -euo pipefail

cd "$(dirname "$0")/.."
work=$(mktemp -d)
trap 'wait; rm -rf "$work"' EXIT
fail() { echo "FAIL: $*" >&2; exit 1; }

build_release() {
  # A release is built from a commit, so commit the working tree to a temporary repository.
  git init --quiet "$work/clone"
  git --git-dir "$work/clone/.git" --work-tree . add --all
  git -C "$work/clone" -c user.name=test -c user.email=test@localhost commit --quiet --message test
  git -C "$work/clone" reset --quiet --hard
  bash "$work/clone/.ci/release" "$work/release" linux/amd64
}

if [ "${1:-}" = --image ]; then
  bash e2e/images.sh
  docker build --quiet --build-arg GOPROXY --tag kissvdb:dev .
  docker build --quiet --build-arg GOPROXY --target build --tag kissvdb:build .
  # Reuse the image's build cache, because a release compiles the same packages.
  container=$(docker create kissvdb:build true)
  docker cp "$container:/root/.cache/go-build" "$work/cache"
  docker rm "$container" >/dev/null
  export GOCACHE=$work/cache
  build_release
  image=$(docker load --quiet --input "$work"/release/*-image-amd64.tar.gz | sed -n 's/^Loaded image: //p')
  for part in User Env ExposedPorts Volumes Healthcheck Entrypoint Cmd; do
    diff <(docker image inspect --format "{{json .Config.$part}}" kissvdb:dev) \
      <(docker image inspect --format "{{json .Config.$part}}" "$image") || fail "$image is not what the Dockerfile describes"
  done
  for one in kissvdb:dev "$image"; do
    container=$(docker create "$one")
    docker export "$container" | tar -tv >"$work/files"
    docker rm --volumes "$container" >/dev/null
    grep -q '^drwxrwxrwt .* tmp/$' "$work/files" || fail "$one has no temporary folder"
    grep -Eq '^-rw-r--r-- .* [0-9]{6} .* etc/ssl/certs/ca-certificates.crt$' "$work/files" || fail "$one has no root certificates"
    docker run --rm --entrypoint rust-kiss-vdb "$one" version || fail "$one has no rust-kiss-vdb"
  done
  docker run --rm "$image" version | grep "$(git -C "$work/clone" rev-parse HEAD)" || fail "$image does not know its commit"
  echo "ok: the image does what it should ($SECONDS s)"
  exit
fi

mmdebstrap --quiet --variant=apt --include=systemd-sysv --dpkgopt=force-unsafe-io \
  --hook-dir=/usr/share/mmdebstrap/hooks/merged-usr bookworm "$work/system" http://deb.debian.org/debian &
system=$!
build_release
wait $system

tar -C "$work" -xf "$work"/release/*-linux-amd64.tar.gz
"$work"/kissvdb-*-linux-amd64/rust-kiss-vdb version || fail "the archive has no rust-kiss-vdb"

if command -v npm >/dev/null; then
  npm install --offline --silent --prefix "$work/app" "$work"/release/*-js.tgz
  (cd "$work/app" && node --input-type=module -e 'import "kissvdb"; import "kissvdb/libsql"') || fail "the npm package does not load"
fi

mv "$work"/release/*.deb "$work/system/kissvdb.deb"
cat >"$work/system/operator" <<'END'
set -euo pipefail
trap '[ $? = 0 ] || journalctl --no-pager --unit kissvdb' EXIT
fail() { echo "FAIL: $*"; exit 1; }
eventually() { for _ in $(seq 100); do "$@" && return; sleep 0.2; done; fail "not in time: $*"; }
process() { systemctl show --value --property MainPID kissvdb; }
set -x

apt-get install -y /kissvdb.deb
systemd-analyze --man=no verify kissvdb.service
! systemctl --quiet is-active kissvdb || fail "started before its settings were chosen"
mkdir /mnt/backups
chown kissvdb /mnt/backups
echo BACKUP_TO=/mnt/backups >>/etc/kissvdb/env
systemctl enable --now kissvdb
eventually kissvdb health --ready
kissvdb put color '"red"'
kissvdb sql 'CREATE TABLE books (title TEXT)'
echo '{"id":"a","vector":[1,0]}' | kissvdb import vector/covers -
rust-kiss-vdb vacuum --collection covers
systemctl reload kissvdb
eventually kissvdb backup list /mnt/backups

before=$(process)
apt-get install -y --reinstall /kissvdb.deb
[ "$(process)" != "$before" ] || fail "the update did not restart the node"
journalctl --unit kissvdb --grep msg=stopping
eventually kissvdb health --ready
[ "$(kissvdb get color)" = '"red"' ]

apt-get remove -y kissvdb
! systemctl --quiet is-active kissvdb || fail "removed, but still running"
[ -d /var/lib/kissvdb/raft ]
grep ^BACKUP_TO= /etc/kissvdb/env
apt-get install -y /kissvdb.deb
systemctl enable --now kissvdb
eventually kissvdb health --ready
[ "$(kissvdb get color)" = '"red"' ]

apt-get purge -y kissvdb
[ -d /var/lib/kissvdb/raft ]
[ ! -e /etc/kissvdb ]
END
cat >"$work/system/etc/systemd/system/operator.service" <<'END'
[Unit]
After=multi-user.target
SuccessAction=exit
FailureAction=exit

[Service]
Type=oneshot
ExecStart=bash /operator
StandardOutput=file:/output
StandardError=inherit
END
systemd-nspawn --quiet --directory "$work/system" --private-network --register=no --keep-unit --console=pipe \
  --boot -- --unit=operator.service </dev/null || { cat "$work/system/output"; fail "see above"; }

echo "ok: the package does what it should ($SECONDS s)"
