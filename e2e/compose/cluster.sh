# The cluster of docker-compose.yml, and functions that reach it from this machine.
# $work is a temporary directory.

n1=http://127.0.0.1:9917 n2=http://127.0.0.1:9927 n3=http://127.0.0.1:9937
export RUSTKISS_API_KEY=a-key-for-this-test
export COMPOSE_PROJECT_NAME=kissvdb-try
network=${COMPOSE_PROJECT_NAME}_default

if docker compose version >/dev/null 2>&1; then
  compose=(docker compose)
else
  compose=(docker-compose)
fi

finish() {
  code=$?
  [ $code -eq 0 ] || "${compose[@]}" logs --tail 50
  remove_program
  "${compose[@]}" down -v >/dev/null 2>&1
  rm -rf "$work"
  exit $code
}

fail() { echo "FAIL: $*" >&2; exit 1; }

# eventually WHAT SECONDS COMMAND... repeats the command until it succeeds.
eventually() {
  local what=$1 end=$((SECONDS + $2))
  shift 2
  until "$@" >/dev/null 2>&1; do
    [ $SECONDS -lt $end ] || fail "$what"
    sleep 0.2
  done
}

call() { curl -sS --max-time 20 -H "Authorization: Bearer $RUSTKISS_API_KEY" -H 'Content-Type: application/json' "$@"; }
put() { call -f -X PUT "$1/v1/state/$2" -d "{\"value\":\"$3\"}" -o /dev/null; }

# container prints the id of a node's container, even if it has exited.
container() { docker ps -aq --filter "label=com.docker.compose.project=$COMPOSE_PROJECT_NAME" --filter "label=com.docker.compose.service=$1"; }
healthy() { [ "$(docker inspect --format '{{.State.Health.Status}}' "$(container "$1")")" = healthy ]; }
leader() { call "$n3/v1/cluster" | sed -n 's/.*"leader":"\([^"]*\)".*/\1/p'; }
leads() { [ "$(leader)" = "$1" ]; }
another_leads() { local id; id=$(leader); [ -n "$id" ] && [ "$id" != "$1" ]; }

lose_leader() {
  call -f -X POST $n1/v1/cluster/leader -d '{"id":"n1"}' -o /dev/null
  eventually "n1 does not lead" 20 leads n1
  "${compose[@]}" kill n1
  eventually "nobody leads without n1" 30 another_leads n1
  docker run --rm --network host -e RUSTKISS_API_KEY -e "$(grep -o 'KISSVDB_ENDPOINTS=.*' README.md)" \
    kissvdb:dev sql 'SELECT 1' >/dev/null || fail "with the README's endpoints, a command fails while n1 is down"
  "${compose[@]}" start n1
  eventually "n1 did not come back" 60 healthy n1
}
