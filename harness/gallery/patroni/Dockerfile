FROM debian:12-slim
RUN apt-get update \
 && apt-get install -y --no-install-recommends patroni python3-etcd postgresql-15 etcd-server \
 && rm -rf /var/lib/apt/lists/* && install -d -o postgres -m 700 /data
# Patroni is pure Python, so the package of a later Debian runs with the same Python, PostgreSQL and etcd.
ARG SUITE=bookworm
RUN [ $SUITE = bookworm ] || { echo "deb http://deb.debian.org/debian $SUITE main" > /etc/apt/sources.list.d/patroni.list \
 && apt-get update && apt-get install -y --no-install-recommends -t bookworm patroni/$SUITE && rm -rf /var/lib/apt/lists/*; }
COPY start tables.sql /
USER postgres
VOLUME /data
EXPOSE 5432
ENTRYPOINT ["/start"]
