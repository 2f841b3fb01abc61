# A sensor sends readings through a broker to a collector. Both use the Paho MQTT client for Go, with each of the profiles in clients.go.
version: "2.4"

x-raftlab:
  about: "Paho MQTT client for Go v1.3.4: a sensor and a collector"
  prepare: ./prepare
  environment: {RELEASE: 1.3.4}
  load: {sensor: [/app, ask, "sensor:8080/load"]}
  clients: 3
  rate: 1
  converge-within: 60s # the library waits up to 30 s for a connection
  always:
    messages are intact, and QoS 2 arrives once: {collector: [/app, check, wrong]}
  eventually:
    confirmed messages arrive: {collector: [/app, check, confirmed]}
    stored messages arrive: {collector: [/app, check, stored]}
    calls return: {collector: [/app, check, calls]}
    tokens complete: {collector: [/app, check, tokens]}
    the sensor leaks no goroutines: {sensor: [/app, ask, "localhost:8080/leaks"]}
    the collector leaks no goroutines: {collector: [/app, ask, "localhost:8080/leaks"]}
  variants:
    1.0.0:
      about: "Paho MQTT client for Go v1.0.0: a sensor and a collector"
      environment: {RELEASE: 1.0.0}

x-service: &service
  build: {context: ., args: {RELEASE: "${RELEASE:-1.3.4}"}}
  image: raftlab-gallery/blind-paho:${RELEASE:-1.3.4}
  healthcheck:
    test: [CMD, /app, ask, "localhost:8080/health"]
    interval: 2s
    timeout: 10s
    retries: 10

services:
  broker:
    <<: *service
    command: [/start-broker]
    volumes: ["broker:/data", "ledger:/ledger"]
    healthcheck: {disable: true}
  collector:
    <<: *service
    command: [/app, collector]
    volumes: ["collector:/data", "ledger:/ledger"]
    depends_on: [broker]
  sensor:
    <<: *service
    command: [/app, sensor]
    volumes: ["sensor:/data", "ledger:/ledger"]
    depends_on: {collector: {condition: service_healthy}}

volumes: {broker: {}, collector: {}, sensor: {}, ledger: {}}
