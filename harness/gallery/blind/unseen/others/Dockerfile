FROM debian:12-slim
RUN apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io curl python3 redis-server postgresql
RUN DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io \
    memcached nodejs node-redis ruby ruby-rack ruby-rack-timeout puma \
    python3-aiohttp python3-celery python3-psycopg python3-redis
RUN DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io \
    ruby-activerecord ruby-pg ruby-dalli python3-psycopg-pool

# Debian 12 has the affected releases. The mended ones go to /opt/mended, which a project puts on its search path.
COPY packages /tmp/packages
RUN cd /tmp/packages \
 && for package in *.deb; do dpkg -x "$package" . || exit; done \
 && mkdir -p /opt/mended/timeout \
 && mv usr/lib/python3/dist-packages /opt/mended/python \
 && mv usr/share/nodejs /opt/mended/node_modules \
 && mv usr/share/rubygems-integration/all/gems/dalli-*/lib /opt/mended/dalli \
 && mv usr/lib/ruby/3.3.0/timeout.rb /opt/mended/timeout \
 && python3 -m compileall -q /opt/mended/python \
 && rm -r /tmp/packages

ENV PATH=/usr/lib/postgresql/15/bin:$PATH PGDATA=/var/lib/postgresql/data PGUSER=postgres
RUN su postgres -c "/usr/lib/postgresql/15/bin/initdb -D $PGDATA --auth=trust --no-sync --wal-segsize=1" \
 && echo "listen_addresses = '*'" >> $PGDATA/postgresql.conf \
 && echo 'host all all all trust' >> $PGDATA/pg_hba.conf

# The ledger is a volume in which a load notes what it saw, for the invariants.
RUN mkdir /app /data /ledger && touch /ledger/seen
WORKDIR /app
