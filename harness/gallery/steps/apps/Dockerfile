# The image of all services. The applications mount their program.
ARG BASE=debian:12-slim
FROM $BASE
ARG PACKAGES="postgresql-15 redis-server"
RUN dpkg -s $PACKAGES >/dev/null 2>&1 || { apt-get update && \
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends $PACKAGES && rm -rf /var/lib/apt/lists/*; }
ENV PATH=/usr/lib/postgresql/15/bin:$PATH PGDATA=/var/lib/postgresql/payments

# In virtual time each run would pay for initdb.
USER postgres
RUN initdb --auth trust --no-sync && echo 'host all all all trust' >>$PGDATA/pg_hba.conf && \
    echo 'CREATE TABLE payments (id text)' | postgres --single postgres
USER root
