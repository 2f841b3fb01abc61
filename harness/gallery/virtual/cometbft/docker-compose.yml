x-raftlab:
  about: "CometBFT 0.40.1: four validators as a replicated log, with short timeouts"
  backend: virtual
  client: client
  go: github.com/cometbft/cometbft/cmd/cometbft@v0.40.1
  go-client: .
  nodes: n1,n2,n3,n4
  port: 26657
  functions: get,put,delete,cas

x-node: &node
  image: cometbft/cometbft:v0.40.1
  entrypoint: [cometbft, start, --home=/node]

# The keys are for tests only: the seed of each is the SHA-256 of the name of its node. A validator does not start without the record of
# what it has signed, and replaces this file by a rename.
x-genesis: &genesis ./config/genesis.json:/node/config/genesis.json:ro
x-config: &config ./config/config.toml:/node/config/config.toml:ro
x-signed: &signed ./config/signed.json:/node/data/priv_validator_state.json

services:
  n1:
    <<: *node
    volumes: ["n1:/node", *genesis, *config, *signed, "./config/n1.json:/node/config/node_key.json:ro", "./config/n1.json:/node/config/priv_validator_key.json:ro"]
  n2:
    <<: *node
    volumes: ["n2:/node", *genesis, *config, *signed, "./config/n2.json:/node/config/node_key.json:ro", "./config/n2.json:/node/config/priv_validator_key.json:ro"]
  n3:
    <<: *node
    volumes: ["n3:/node", *genesis, *config, *signed, "./config/n3.json:/node/config/node_key.json:ro", "./config/n3.json:/node/config/priv_validator_key.json:ro"]
  n4:
    <<: *node
    volumes: ["n4:/node", *genesis, *config, *signed, "./config/n4.json:/node/config/node_key.json:ro", "./config/n4.json:/node/config/priv_validator_key.json:ro"]

volumes: {n1: {}, n2: {}, n3: {}, n4: {}}
