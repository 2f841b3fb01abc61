version: "2.4"

x-raftlab:
  about: "CometBFT 0.40.1: four validators as a replicated log, with short timeouts"
  backend: virtual
  prepare: ./prepare
  client: bin/client
  go: github.com/cometbft/cometbft/cmd/cometbft@v0.40.1
  go-client: .
  nodes: n1,n2,n3,n4
  port: 26657
  functions: get,put,delete,cas

x-node: &node
  build: .
  entrypoint: [/cometbft, start, --home=/node]

# The keys are for tests only: the seed of each is the SHA-256 of the name of its node.
x-genesis: &genesis ./config/genesis.json:/node/config/genesis.json:ro
x-config: &config ./config/config.toml:/node/config/config.toml:ro

services:
  n1:
    <<: *node
    volumes: ["n1:/node", *genesis, *config, "./config/n1.json:/node/config/node_key.json:ro", "./config/n1.json:/node/config/priv_validator_key.json:ro"]
  n2:
    <<: *node
    volumes: ["n2:/node", *genesis, *config, "./config/n2.json:/node/config/node_key.json:ro", "./config/n2.json:/node/config/priv_validator_key.json:ro"]
  n3:
    <<: *node
    volumes: ["n3:/node", *genesis, *config, "./config/n3.json:/node/config/node_key.json:ro", "./config/n3.json:/node/config/priv_validator_key.json:ro"]
  n4:
    <<: *node
    volumes: ["n4:/node", *genesis, *config, "./config/n4.json:/node/config/node_key.json:ro", "./config/n4.json:/node/config/priv_validator_key.json:ro"]

volumes: {n1: {}, n2: {}, n3: {}, n4: {}}
