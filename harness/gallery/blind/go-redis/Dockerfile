FROM debian:12-slim
RUN apt-get update && apt-get install -y --no-install-recommends 'redis-server=5:7.0.15*' 'redis-sentinel=5:7.0.15*' && rm -rf /var/lib/apt/lists/*
COPY start /
VOLUME /data
ENTRYPOINT ["/start"]
