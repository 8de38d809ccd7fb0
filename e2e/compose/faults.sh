# Faults of containers, injected into one node after the other.

faults() {
  local node id
  for node in n1 n2 n3; do
    id=$(container $node)
    echo "$node: network cut, then frozen"
    docker network disconnect "$network" "$id"
    sleep 4
    docker network connect --alias $node "$network" "$id"
    eventually "$node did not come back to the network" 60 healthy $node
    docker pause "$id" >/dev/null
    sleep 4
    docker unpause "$id" >/dev/null
    eventually "$node did not thaw" 60 healthy $node
  done
  echo "n3: volume lost"
  "${compose[@]}" rm -sf n3
  docker volume rm "${COMPOSE_PROJECT_NAME}_n3"
  "${compose[@]}" up -d --no-deps n3
  eventually "n3 was not rebuilt" 60 healthy n3
  for node in n1 n2 n3; do
    echo "$node: restart"
    "${compose[@]}" restart -t 8 $node
    eventually "$node did not start again" 60 healthy $node
  done
}
