# NSQ v1.2.1 as in "Design": two nsqd that register at two nsqlookupd, a producer, and consumers that discover the nsqd.
# No service has a restart policy, so that an exit shows.
services:
  lookupd1: &lookupd
    build: .
    image: raftlab-blind/nsq
    command: [/nsqlookupd, --inactive-producer-timeout=40s, --tombstone-lifetime=10s] # nsqd pings every 15 s
    healthcheck: {test: [CMD, /app, ask, "localhost:4161/ping"], interval: 5s}
  lookupd2: *lookupd
  nsqd1: &nsqd # keeps all messages on its disk
    build: .
    image: raftlab-blind/nsq
    hostname: nsqd1
    command: [/app, nsqd, --node-id=1, --mem-queue-size=0, --max-bytes-per-file=16384]
    volumes: [data1:/data, ledger:/ledger]
    healthcheck: {test: [CMD, /app, ask, "localhost:4151/ping"], interval: 5s}
  nsqd2: # overflows to its disk
    <<: *nsqd
    hostname: nsqd2
    command: [/app, nsqd, --node-id=2, --mem-queue-size=20, --max-bytes-per-file=2048, --sync-every=10]
    volumes: [data2:/data, ledger:/ledger]
  api: &app
    build: .
    image: raftlab-blind/nsq
    command: [/app, api]
    volumes: [ledger:/ledger]
    depends_on: [nsqd1, nsqd2, lookupd1, lookupd2]
    healthcheck: {test: [CMD, /app, ask, localhost/health], interval: 5s}
  worker:
    <<: *app
    command: [/app, worker]
    healthcheck: {disable: true}

volumes: {data1: {}, data2: {}, ledger: {}}

x-raftlab:
  about: NSQ v1.2.1 with two nsqd, two nsqlookupd, a producer and consumers
  prepare: CGO_ENABLED=0 GOOS=linux go build -o bin/app . && CGO_ENABLED=0 GOOS=linux go build -o bin/ tool
  load: {api: [/app, ask, api/publish]}
  clients: 2
  rate: 3
  converge-within: 75s # more than --inactive-producer-timeout and one ping
  always:
    messages are intact: {api: [/app, ask, localhost/damaged]}
  eventually:
    each channel gets each message: {api: [/app, ask, localhost/lost]}
    queues drain: {api: [/app, ask, localhost/waiting]}
    each nsqlookupd knows what the nsqd have: {api: [/app, ask, localhost/discovery]}
    topics and channels stay as the operator left them: {api: [/app, ask, localhost/metadata]}
    each consumer has one connection to each nsqd: {api: [/app, ask, localhost/connections]}
    nsqd stops on SIGTERM: {api: [/app, ask, localhost/stops]}
