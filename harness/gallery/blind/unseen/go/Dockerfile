FROM debian:12-slim
RUN apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io curl python3 redis-server postgresql

# Debian 12's Redis is too old to know CLIENT SETINFO, so Valkey comes from the backports.
RUN mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Codename: bookworm' | head -1) \
 && echo "deb $mirror bookworm-backports main" > /etc/apt/sources.list.d/backports.list \
 && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io \
      nats-server valkey-server

ENV PATH=/usr/lib/postgresql/15/bin:$PATH PGDATA=/var/lib/postgresql/data PGUSER=postgres
RUN su postgres -c "/usr/lib/postgresql/15/bin/initdb -D $PGDATA --auth=trust --no-sync --wal-segsize=1" \
 && echo "listen_addresses = '*'" >> $PGDATA/postgresql.conf \
 && echo 'host all all all trust' >> $PGDATA/pg_hba.conf

# The ledger is a volume in which a load notes what it saw, for the invariants.
RUN mkdir /data /ledger && touch /ledger/accepted /ledger/wrong
COPY bin/ /apps/
COPY missing relay /usr/local/bin/
