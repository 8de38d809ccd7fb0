# Tests a rolling upgrade from an older release, as docs/UPGRADES.md describes it.

# older prints the revision to upgrade from: its argument, or else the newest tag,
# or the parent commit if there is no tag.
older() { git rev-parse --verify --short "${1:-$(git describe --tags --abbrev=0 2>/dev/null || echo HEAD^)}^{commit}"; }

# start_older starts a cluster from a revision as its users did: from their clone
# of it, with its Dockerfile and its docker-compose.yml.
start_older() {
  echo "the cluster begins with $(git log -1 --format='%h %s' "$1")"
  mkdir "$work/older"
  git archive "$1" | tar -x -C "$work/older"
  bash e2e/images.sh "$work/older"
  (cd "$work/older" && "${compose[@]}" up -d --build)
}

upgrade() {
  local node
  "${compose[@]}" build
  for node in n1 n2 n3; do
    echo "$node: another version"
    "${compose[@]}" up -d --no-deps $node
    eventually "$node did not start with its data" 60 settled $node
  done
  for node in n1 n2 n3; do eventually "$node is not healthy after the upgrade" 60 healthy $node; done
}

# settled reports whether a new node is ready, or waits for more nodes of its version
# because the old ones refuse it.
settled() { healthy "$1" || { "${compose[@]}" exec -T "$1" /kissvdb health --ready 2>&1 || true; } | grep -q 'data may differ'; }
