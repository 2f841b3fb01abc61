FROM debian:12-slim
ARG SUITE=bookworm
RUN [ $SUITE = bookworm ] || echo "deb http://deb.debian.org/debian $SUITE main" > /etc/apt/sources.list.d/ovsdb.list
RUN apt-get update && apt-get install -y --no-install-recommends openvswitch-common socat && rm -rf /var/lib/apt/lists/*
COPY start lab.ovsschema /
VOLUME /data
EXPOSE 6641
ENTRYPOINT ["/start"]
