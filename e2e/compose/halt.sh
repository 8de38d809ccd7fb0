# Makes nodes halt, and runs the commands with which docs/EMERGENCIES.md recovers from that.

# manual N runs the Nth block of commands in the manual's section on Compose, in a directory that has only
# docker-compose.yml. The project's name is in the file .env, where the manual changes it.
manual() {
  local commands
  commands=$(awk -v wanted="$1" '
    /^#/ { inside = /Halted nodes under Compose/ }
    inside && /^    / { block += !code; if (block == wanted) print }
    { code = /^    / }' docs/EMERGENCIES.md)
  [ -n "$commands" ] || fail "the manual has no block $1"
  commands=${commands//docker compose/${compose[*]}}
  (cd "$work/operator" && env -u COMPOSE_PROJECT_NAME bash -e -c "${commands//kissvdb-restored/kissvdb-try-restored}")
}

sql() { "${compose[@]}" exec -T "$1" /kissvdb sql "$2"; }
halted() { call "${!1}/readyz" | grep -q 'has halted'; }
ready() { call -f "${!1}/readyz"; }
volume() { docker volume inspect --format '{{.Mountpoint}}' "${COMPOSE_PROJECT_NAME}_$1"; }

# diverge NODE... changes a row in the database files of the given followers, and then makes a write depend on it.
diverge() {
  local node
  for node; do
    # Wait for the row with a query. After a checksum, the node could halt before the write.
    call -f "${!node}/v1/sql/query?consistency=linearizable" -d '{"sql":"SELECT n FROM planted"}' >/dev/null
    "${compose[@]}" stop "$node"
    "$work/tamper" "$(volume "$node")/sqlite/rustkiss.db" 'UPDATE planted SET n = 1000'
    "${compose[@]}" start "$node"
    eventually "$node did not come back" 60 ready "$node"
  done
  "${compose[@]}" exec -T n1 /kissvdb cluster lead n1
  sql n1 'UPDATE planted SET n = n + 1'
  for node; do eventually "$node did not halt" 30 halted "$node"; done
}

expect_planted() {
  local node
  for node in n1 n2 n3; do
    eventually "$node did not recover" 60 ready $node
    [ "$(call "${!node}/v1/sql/query" -d '{"sql":"SELECT n FROM planted"}' | tr -dc 0-9)" = "$1" ] ||
      fail "$node does not have the leader's row"
  done
}

halts() {
  local original=$COMPOSE_PROJECT_NAME
  go build -o "$work/tamper" ./e2e/compose/tamper
  mkdir "$work/operator"
  cp docker-compose.yml "$work/operator"
  echo "COMPOSE_PROJECT_NAME=$original" >"$work/operator/.env"
  sql n1 'CREATE TABLE planted AS SELECT 0 AS n'

  diverge n3
  manual 1
  manual 2
  expect_planted 1
  manual 3

  diverge n2 n3
  manual 1
  COMPOSE_PROJECT_NAME=kissvdb-try-restored
  manual 4
  expect_planted 2
  docker volume rm "$original"_{certs,n1,n2,n3} || fail "the procedure has not kept the old volumes"
}
