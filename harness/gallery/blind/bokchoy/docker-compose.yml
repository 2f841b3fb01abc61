# Bokchoy v0.2.1 as in "Getting started" of its README: a producer, two workers and one Redis, which syncs each write.
# The programs wait for Redis at their start and have no restart policy, so that an exit shows.
services:
  redis:
    build: {context: ., dockerfile: Dockerfile.redis}
    image: raftlab-blind/bokchoy-redis
    volumes: [data:/data]
  api: &app
    build: .
    image: raftlab-blind/bokchoy
    command: [api]
    volumes: [ledger:/ledger]
    depends_on: [redis]
    healthcheck: {test: [CMD, /app, ask, localhost, health], interval: 5s}
  worker1:
    <<: *app
    command: [worker, worker1]
    environment: {CONCURRENCY: 1}
  worker2:
    <<: *app
    command: [worker, worker2]
    environment: {CONCURRENCY: 4}

volumes:
  data:
  ledger:

x-raftlab:
  about: Bokchoy v0.2.1 with a producer, two workers and Redis
  prepare: CGO_ENABLED=0 GOOS=linux go build -o bin/app .
  load: {api: [/app, ask, api, publish]}
  clients: 2
  rate: 3
  converge-within: 60s
  always:
    tasks run only when they may: {api: [/app, forbidden]}
  eventually:
    queues drain: {api: [/app, ask, localhost, waiting]}
    accepted tasks run: {api: [/app, lost]}
    results are stored: {api: [/app, ask, localhost, results]}
    each queue serves new tasks: {api: [/app, ask, localhost, probe]}
