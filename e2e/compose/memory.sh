# Tests with data that fills more than half of each container's memory limit, so that two copies do not fit.

# A short log makes a node that falls behind install a snapshot.
shorten_logs() {
  local node
  {
    echo services:
    for node in n1 n2 n3; do echo "  $node: {environment: {RAFT_LOG_MAX_BYTES: \"33554432\"}}"; done
  } >"$work/short-logs.yml"
  export COMPOSE_FILE=docker-compose.yml:$work/short-logs.yml
}

# put_large KEYS writes values of 512 KiB to the keys that the curl URL glob KEYS expands to.
put_large() {
  printf '{"value":"%0524288d"}' 0 >"$work/large.json"
  call -f --fail-early -X PUT "$n1/v1/state/$1" -d "@$work/large.json" >/dev/null
}

has_key() { call -f "$1/v1/state/$2"; }
installs() { docker logs "$(container "$1")" 2>&1 | grep -c 'to install a snapshot' || true; }
runs() { [ "$(docker inspect --format '{{.State.Running}}' "$(container "$1")")" = true ]; }

install_snapshot() {
  local before
  eventually "n3 lacks the data" 60 has_key $n3 large-1000
  before=$(installs n3)
  "${compose[@]}" pause n3
  # Overwrite only one key, because a running snapshot keeps replaced values in memory.
  put_large 'large-1?round=[1-300]'
  put $n1 last value
  "${compose[@]}" unpause n3
  eventually "n3 did not catch up" 120 has_key $n3 last
  [ "$(installs n3)" -gt "$before" ] || fail "n3 caught up without a snapshot"
}

restore_beside_node() {
  "${compose[@]}" exec -T n2 /kissvdb backup /data/all.backup
  call -f -X DELETE $n1/v1/state/large-7 -o /dev/null
  "${compose[@]}" exec -T n2 /kissvdb restore /data/all.backup --only state/large-7 --into http://localhost:9917 --temp /data
  eventually "the key was not restored" 20 has_key $n1 large-7
}

memory() {
  call -f -X POST $n1/v1/cluster/leader -d '{"id":"n1"}' -o /dev/null
  put_large 'large-[1-1000]'
  install_snapshot
  restore_beside_node
  for node in n1 n2 n3; do runs $node || fail "$node has ended"; done
}
