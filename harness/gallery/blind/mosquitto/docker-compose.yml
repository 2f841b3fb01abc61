# Two brokers with bridges between them. At each broker, one program publishes and subscribes with MQTT 3.1.1 and 5.
version: "2.4"

x-raftlab:
  about: "Mosquitto 2.0.11: two brokers with persistence and bridges"
  prepare: CGO_ENABLED=0 GOOS=linux go build -o bin/app .
  load: {devices: [/app, ask, "devices:8080/load", "backend:8080/load"]}
  clients: 3
  rate: 1
  converge-within: 60s
  always:
    messages are intact, in order, and with QoS 2 only once: {backend: [/app, check, deliveries]}
    sessions, messages and wills keep their times: {backend: [/app, check, sessions]}
  eventually:
    confirmed messages arrive: {backend: [/app, check, data]}
    wills arrive: {backend: [/app, check, will]}
    central has the retained messages: {backend: [/app, retained, central]}
    edge has the retained messages: {devices: [/app, retained, edge]}

x-service: &service
  build: .
  image: raftlab-gallery/blind-mosquitto:2.0.11

x-site: &site
  <<: *service
  volumes: ["ledger:/ledger"]
  depends_on: [central, edge]
  healthcheck:
    test: [CMD, /app, ask, "localhost:8080/health"]
    interval: 2s
    timeout: 10s
    retries: 10

services:
  central:
    <<: *service
    command: [/start-broker, central]
    volumes: ["central:/data", "ledger:/ledger"]
  edge:
    <<: *service
    command: [/start-broker, edge]
    volumes: ["edge:/data", "ledger:/ledger"]
    depends_on: [central]
  backend:
    <<: *site
    command: [/app, site, central]
  devices:
    <<: *site
    command: [/app, site, edge]

volumes: {central: {}, edge: {}, ledger: {}}
