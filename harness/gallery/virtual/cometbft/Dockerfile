FROM raftlab-gallery/cometbft:0.40.1
# A validator does not start without the record of what it has signed. It replaces this file by a rename, so the file cannot be a mount.
COPY config/signed.json /node/data/priv_validator_state.json
