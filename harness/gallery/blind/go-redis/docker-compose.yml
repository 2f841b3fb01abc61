# An application that keeps one client of each kind of go-redis, and uses the features of its README with each.
x-raftlab:
  about: go-redis v9.7.1 with single servers, a ring, Sentinel and Redis Cluster
  prepare: CGO_ENABLED=0 GOOS=linux go build -o bin/app .
  load: {app: [/app, ask, "app:8080/work"]}
  clients: 4
  rate: 1
  converge-within: 2m # a subscription may need a minute to notice a dead connection
  always:
    replies are right: {app: [/app, ask, "localhost:8080/wrong"]}
  eventually:
    each client works: {app: [/app, ask, "localhost:8080/broken"]}
    nothing hangs or leaks: {app: [/app, ask, "localhost:8080/leaks"]}

x-server: &server
  build: .
  image: raftlab-gallery/blind-go-redis-servers
  restart: unless-stopped

x-host: &host
  <<: *server
  environment: {SUBNET: 10.213.42}
  healthcheck:
    test: redis-cli -p 7001 cluster info | grep -q cluster_state:ok && redis-cli -p 26379 info sentinel | grep -q slaves=2,sentinels=3
    interval: 3s
    retries: 20

services:
  app:
    build: {context: ., dockerfile: app.Dockerfile}
    command: [serve]
    environment: {SUBNET: 10.213.42}
    restart: unless-stopped
    depends_on:
      db: {condition: service_started}
      cache: {condition: service_started}
      n1: {condition: service_healthy}
      n2: {condition: service_healthy}
      n3: {condition: service_healthy}
    healthcheck:
      test: [CMD, /app, ask, "localhost:8080/ready"]
      interval: 5s
      retries: 12
  db:
    <<: *server
    entrypoint: [redis-server, --dir, /data, --requirepass, example, --appendonly, "yes", --hz, "2"]
  cache:
    <<: *server
    entrypoint: [redis-server, --dir, /data, --requirepass, example, --save, "", --hz, "2"]
  n1:
    <<: *host
    hostname: n1
    networks: {default: {ipv4_address: 10.213.42.11}}
  n2:
    <<: *host
    hostname: n2
    networks: {default: {ipv4_address: 10.213.42.12}}
  n3:
    <<: *host
    hostname: n3
    networks: {default: {ipv4_address: 10.213.42.13}}

# Sentinel and Redis Cluster know their nodes by IP addresses, so a host needs the same address after a restart.
networks:
  default:
    ipam: {config: [{subnet: 10.213.42.0/24}]}
