# Faults of containers, injected into one node after the other.

address() { docker inspect --format '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' "$(container "$1")"; }

# ready asks the node itself, because Docker's health status can be 15 seconds old.
ready() { docker exec "$(container "$1")" /kissvdb health --ready; }

# swap_addresses reconnects a majority with other addresses, while its processes keep running. Docker gives out the
# lowest free address, so the node with the highest address returns first.
swap_addresses() {
  local node order before
  order=$(for node in n1 n2; do echo "$(address $node) $node"; done | sort -rV | cut -d ' ' -f 2)
  before="$(address n1) $(address n2)"
  for node in $order; do docker network disconnect "$network" "$(container $node)"; done
  for node in $order; do docker network connect --alias $node "$network" "$(container $node)"; done
  [ "$(address n1) $(address n2)" != "$before" ] || fail "n1 and n2 have kept their addresses"
  for node in n1 n2 n3; do eventually "$node is not ready after the change of addresses" 60 ready $node; done
  put $n3 addresses swapped
}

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
  echo "n1 and n2: addresses swapped"
  swap_addresses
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
