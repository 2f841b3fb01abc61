FROM debian:12-slim
RUN apt-get update && apt-get install -y --no-install-recommends default-jre-headless && rm -rf /var/lib/apt/lists/*
# The package of a later Debian brings its own Java.
ARG SUITE=bookworm
ARG VERSION=3.8.*
RUN [ $SUITE = bookworm ] || echo "deb http://deb.debian.org/debian $SUITE main" > /etc/apt/sources.list.d/zookeeper.list
RUN apt-get update && apt-get install -y --no-install-recommends zookeeper=$VERSION libzookeeper-java=$VERSION && rm -rf /var/lib/apt/lists/*
COPY start /
VOLUME /data
EXPOSE 2181
ENTRYPOINT ["/start"]
