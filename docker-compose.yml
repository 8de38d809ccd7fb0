# Three nodes on one machine, to try a cluster:
#
#   docker compose up --build
#   docker compose kill n1                   # the other nodes continue
#   docker compose exec n2 /kissvdb status   # show the nodes
#   docker compose up -d n1                  # bring it back
#   docker compose down -v                   # remove everything, including the data
#
# The API is available on this machine only, at 127.0.0.1:9917, :9927 and :9937.
# Containers in the same network use http://n1:9917, http://n2:9917 and
# http://n3:9917. The nodes advertise both addresses. To use commands on this
# machine while n1 is down, name all nodes:
#
#   export KISSVDB_ENDPOINTS=127.0.0.1:9917,127.0.0.1:9927,127.0.0.1:9937
#
# Set RUSTKISS_API_KEY or KISSVDB_API_KEY in the environment to protect the API.
# Without a key, the API is open. docs/COMPOSE.md describes the other settings.
#
# The service certs creates the certificates by which the nodes recognize each
# other, and renews them whenever the cluster starts. Here the nodes share its
# volume. On separate machines, each node gets only its own folder, and nobody
# else gets ca.key.

x-program: &program
  image: kissvdb:dev
  restart: "no"
  read_only: true
  cap_drop: ["ALL"]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *program
  pull_policy: never # the service certs builds the image
  depends_on:
    certs:
      condition: service_completed_successfully
  stop_grace_period: 10s
  mem_limit: 1g
  pids_limit: 1000
  extra_hosts: ["host.docker.internal:host-gateway"] # Docker on Linux does not define this name

x-environment: &environment
  RUSTKISS_API_KEY: ${RUSTKISS_API_KEY:-}
  KISSVDB_API_KEY: ${KISSVDB_API_KEY:-}
  SQLITE_ENABLED: "1"
  LOGS: ${LOGS:-info}
  GOMEMLIMIT: 900MiB # below mem_limit, so that Go frees memory in time
  CLUSTER_PEERS: n1=n1:9918,n2=n2:9918,n3=n3:9918
  CLUSTER_BIND: 0.0.0.0:9918 # a container can get another address while it runs
  # These settings are taken from the environment; see docs/SETTINGS.md. In their
  # URLs, this machine is host.docker.internal, and localhost is the node's container.
  RUSTKISS_API_KEY_PREVIOUS:
  KISSVDB_API_KEY_PREVIOUS:
  TOKEN_KEY:
  TOKEN_AUDIENCE:
  CORS_ALLOWED_ORIGINS:
  REQUEST_TIMEOUT_SECS:
  EMBED_URL:
  EMBED_API_KEY:
  OIDC_SQL_SET:
  OIDC_ISSUER:
  OIDC_AUDIENCE:
  OIDC_JWKS_URL:
  OIDC_RATE:
  PUBLIC_SQL_SET:
  PUBLIC_RATE:
  TRUSTED_PROXIES:
  GATED_COLLECTIONS:
  PUBLIC_QUESTIONS:
  DOCSTORE_ENABLED:
  SNAPSHOT_INTERVAL_SECS:
  CHECKSUM_INTERVAL_SECS:
  LIVE_BROADCAST_CAPACITY:
  WAL_SEGMENT_MAX_BYTES:
  WAL_RETENTION_SEGMENTS:
  RAFT_LOG_MAX_BYTES:
  MAX_BODY_BYTES:
  MAX_JSON_BYTES:
  MAX_KEY_LEN:
  MAX_COLLECTION_LEN:
  MAX_ID_LEN:
  MAX_VECTOR_DIM:
  MAX_K:
  MAX_STATE_BATCH:
  MAX_VECTOR_BATCH:
  MAX_DOC_FIND:
  LOG_FORMAT:
  SLOW_REQUEST_MS:

services:
  certs:
    <<: *program
    # Only this service builds the image, because parallel builds of one tag can fail.
    build:
      context: .
      args:
        - GOPROXY
    command: ["certs", "--dir", "/certs", "n1", "n2", "n3"]
    network_mode: none
    healthcheck: {disable: true}
    volumes: ["certs:/certs"]

  n1:
    <<: *node
    command: ["serve", "--node-id", "n1", "--advertise-url", "http://127.0.0.1:9917,http://n1:9917"]
    environment:
      <<: *environment
      CLUSTER_TLS_CERT: /certs/n1/node.crt
      CLUSTER_TLS_KEY: /certs/n1/node.key
      CLUSTER_TLS_CA: /certs/n1/ca.crt
    ports: ["127.0.0.1:9917:9917"]
    volumes: ["n1:/data", "certs:/certs:ro"]

  n2:
    <<: *node
    command: ["serve", "--node-id", "n2", "--advertise-url", "http://127.0.0.1:9927,http://n2:9917"]
    environment:
      <<: *environment
      CLUSTER_TLS_CERT: /certs/n2/node.crt
      CLUSTER_TLS_KEY: /certs/n2/node.key
      CLUSTER_TLS_CA: /certs/n2/ca.crt
    ports: ["127.0.0.1:9927:9917"]
    volumes: ["n2:/data", "certs:/certs:ro"]

  n3:
    <<: *node
    command: ["serve", "--node-id", "n3", "--advertise-url", "http://127.0.0.1:9937,http://n3:9917"]
    environment:
      <<: *environment
      CLUSTER_TLS_CERT: /certs/n3/node.crt
      CLUSTER_TLS_KEY: /certs/n3/node.key
      CLUSTER_TLS_CA: /certs/n3/ca.crt
    ports: ["127.0.0.1:9937:9917"]
    volumes: ["n3:/data", "certs:/certs:ro"]

volumes:
  certs:
  n1:
  n2:
  n3:
