# One image for all services, so that it is built from Debian's packages alone.
FROM debian:12-slim
RUN printf '#!/bin/sh\nexit 101\n' > /usr/sbin/policy-rc.d && chmod +x /usr/sbin/policy-rc.d \
 && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io \
    mediawiki apache2 libapache2-mod-php php-cli php-mysql php-redis php-apcu php8.2-opcache mariadb-server redis-server curl \
 && rm -rf /var/lib/apt/lists/*
COPY install.sh /app/
RUN sh /app/install.sh
COPY services.php edit.sh /app/
RUN echo "require '/app/services.php';" >> /etc/mediawiki/LocalSettings.php
WORKDIR /app
