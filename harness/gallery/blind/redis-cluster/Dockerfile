FROM debian:12-slim
ARG VERSION=5:8.0.2-3+deb13u3
RUN echo "deb http://deb.debian.org/debian trixie main" > /etc/apt/sources.list.d/trixie.list \
 && apt-get update && apt-get install -y --no-install-recommends -t trixie redis-server=$VERSION redis-tools=$VERSION && rm -rf /var/lib/apt/lists/*
COPY start redis.conf /
VOLUME /data
EXPOSE 6379
ENTRYPOINT ["/start"]
