# Five nodes, which choose one of themselves to bootstrap the cluster. Works with `docker compose` and with docker-compose 1.29.
#   docker compose up -d          then: curl localhost:8000/
#   docker compose kill n1        and watch: curl localhost:8001/
# With --open, the nodes need no token, so their ports are published only on loopback. To expose them, replace --open with a token.
# node/OPERATIONS.md shows how to replace a node, back up and restore.

x-node: &node
  image: raftlab/node:dev
  pull_policy: never # the name is not published
  restart: unless-stopped
  stop_grace_period: 10s
  healthcheck:
    test: ["CMD", "/raftd", "health", "--ready"]
    interval: 2s
    timeout: 3s
    retries: 10
    start_period: 10s
  logging:
    options: {max-size: 10m, max-file: "3"}

x-join: &join "n1:8000,n2:8000,n3:8000,n4:8000,n5:8000"

services:
  # Only one service builds the image, because several exports of one name race (docker/buildx#3576). It comes first, because
  # docker-compose 1.29 ignores pull_policy, and looks for the images in this order.
  n1:
    <<: *node
    build:
      context: .
      args:
        GO_IMAGE: ${GO_IMAGE:-golang:1.27}
        GOPROXY: # from the environment, if it is set
    command: ["--listen", ":8000", "--advertise", "n1:8000", "--data", "/data", "--join", *join, "--bootstrap", "--open"]
    ports: ["127.0.0.1:${N1_PORT:-8000}:8000"]
    volumes: ["n1:/data"]
  n2:
    <<: *node
    command: ["--listen", ":8000", "--advertise", "n2:8000", "--data", "/data", "--join", *join, "--bootstrap", "--open"]
    ports: ["127.0.0.1:${N2_PORT:-8001}:8000"]
    volumes: ["n2:/data"]
  n3:
    <<: *node
    command: ["--listen", ":8000", "--advertise", "n3:8000", "--data", "/data", "--join", *join, "--bootstrap", "--open"]
    ports: ["127.0.0.1:${N3_PORT:-8002}:8000"]
    volumes: ["n3:/data"]
  n4:
    <<: *node
    command: ["--listen", ":8000", "--advertise", "n4:8000", "--data", "/data", "--join", *join, "--bootstrap", "--open"]
    ports: ["127.0.0.1:${N4_PORT:-8003}:8000"]
    volumes: ["n4:/data"]
  n5:
    <<: *node
    command: ["--listen", ":8000", "--advertise", "n5:8000", "--data", "/data", "--join", *join, "--bootstrap", "--open"]
    ports: ["127.0.0.1:${N5_PORT:-8004}:8000"]
    volumes: ["n5:/data"]

volumes: {n1: {}, n2: {}, n3: {}, n4: {}, n5: {}}
