# One image for both services, so that it is built from Debian's packages alone.
FROM debian:12-slim
RUN printf '#!/bin/sh\nexit 101\n' > /usr/sbin/policy-rc.d && chmod +x /usr/sbin/policy-rc.d \
 && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io \
    rabbitmq-server python3-pika \
 && rm -rf /var/lib/apt/lists/*
# By default, the user guest may connect only from loopback.
RUN printf 'loopback_users = none\nlog.console = true\nlog.file = false\n' > /etc/rabbitmq/rabbitmq.conf
ENV PATH=/usr/lib/rabbitmq/bin:$PATH RABBITMQ_NODENAME=rabbit@localhost PYTHONUNBUFFERED=1
COPY consumer.py /app/
WORKDIR /app
