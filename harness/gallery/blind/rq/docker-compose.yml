# RQ 1.13.0 as in "Workers" and "Scheduling Jobs" of its manual: a producer, two workers with schedulers, and one Redis, which syncs each write.
# The workers are always restarted, as in "Running RQ Workers under systemd".
services:
  redis:
    build: .
    image: raftlab-blind/rq
    command: [redis-server, --dir, /data, --protected-mode, "no", --save, "", --appendonly, "yes", --appendfsync, always]
    volumes: [data:/data]
    expose: [6379]
  api: &app
    build: .
    image: raftlab-blind/rq
    command: [python3, api.py]
    volumes: [ledger:/ledger]
    depends_on: [redis]
    init: true
    restart: always
  worker1:
    <<: *app
    hostname: worker1
    command: &worker [python3, worker.py]
    environment: &excuse {EXCUSE_BLPOP: "${EXCUSE_BLPOP:-yes}"}
  worker2:
    <<: *app
    hostname: worker2
    command: *worker
    environment: {<<: *excuse, WORKER_CLASS: RoundRobinWorker}

volumes:
  data:
  ledger:

x-raftlab:
  about: RQ 1.13.0 with a producer, two workers and Redis
  load: {api: [/app/ask, enqueue]}
  clients: 2
  rate: 1.5
  converge-within: 150s # the lock of a dead scheduler and the job of a dead worker expire after about 70 s; then comes the next maintenance
  always:
    jobs run only when they may: {api: [/app/ask, forbidden]}
  eventually:
    queues and registries drain: {api: [/app/ask, waiting]}
    accepted jobs end: {api: [/app/ask, lost]}
    status, registry and result agree: {api: [/app/ask, results]}
    workers are listed and obey commands: {api: [/app/ask, workers]}
  variants:
    plain:
      about: one kind of job, and no excuse for a failed BLPOP
      environment: {EXCUSE_BLPOP: "no"}
      not-promised: restarts # after a restart of Redis, the workers do not subscribe to their commands again
      load: {api: [/app/ask, enqueue-plain]}
      eventually:
        accepted jobs end: {api: [/app/ask, lost]}
