# Puts the relay between the API and its server, for the scripts `reproduce`.
services:
  relay:
    image: raftlab-unseen/go
    command: relay db $RELAY_PORT
    init: true
  api:
    environment: {DB_HOST: relay}
    depends_on:
      relay: {condition: service_started}
