FROM debian:12-slim
ARG SUITE=bookworm
ARG VERSION=3.10.*
# The package makes the Erlang cookie, which is therefore the same on all nodes.
RUN if [ $SUITE != bookworm ]; then echo "deb http://deb.debian.org/debian $SUITE main" > /etc/apt/sources.list.d/$SUITE.list && from="-t $SUITE"; fi \
 && apt-get update && apt-get install -y --no-install-recommends $from "rabbitmq-server=$VERSION" && rm -rf /var/lib/apt/lists/*
COPY start tune /
USER rabbitmq
ENV HOME=/var/lib/rabbitmq
VOLUME /var/lib/rabbitmq
EXPOSE 5672
ENTRYPOINT ["/start"]
