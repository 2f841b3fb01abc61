FROM debian:12-slim
RUN apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends postgresql-15 && rm -rf /var/lib/apt/lists/*
ENV PATH=/usr/lib/postgresql/15/bin:$PATH PGDATA=/var/lib/postgresql/app PGUSER=postgres
USER postgres
RUN initdb --auth trust --no-sync -E UTF8 && echo 'host all all all trust' >>$PGDATA/pg_hba.conf && \
    (echo 'CREATE TABLE accepted (id text, kind text, at timestamptz default now())'; echo 'CREATE TABLE done (id text, kind text, at timestamptz default now())'; echo 'CREATE TABLE failed (id text primary key)') | postgres --single postgres
USER root
