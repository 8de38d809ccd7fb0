# Runs the test client, e2e/compose/main.go, in a container of its own.
# It reaches the nodes by their names on the network.

program=$COMPOSE_PROJECT_NAME-program

start_program() {
  CGO_ENABLED=0 go build -o "$work/program" ./e2e/compose
  # Clear the project label, which the image may have inherited from the service it was built for.
  docker create --name "$program" --label com.docker.compose.project= --network "$network" --env RUSTKISS_API_KEY --entrypoint /program \
    kissvdb:dev http://n1:9917 http://n2:9917 http://n3:9917 >/dev/null
  docker cp "$work/program" "$program:/program"
  docker start "$program"
}

# end_program stops the test client and prints its result.
end_program() {
  docker stop -t 180 "$program" >/dev/null
  docker logs "$program"
  [ "$(docker inspect --format '{{.State.ExitCode}}' "$program")" = 0 ] || fail "the program beside the cluster has failed"
}

remove_program() { docker rm -fv "$program" >/dev/null 2>&1 || true; }
