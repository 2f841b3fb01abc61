FROM debian:12-slim
RUN apt-get update && apt-get install -y --no-install-recommends openvswitch-common socat && rm -rf /var/lib/apt/lists/*
COPY start lab.ovsschema /
VOLUME /data
EXPOSE 6641
ENTRYPOINT ["/start"]
