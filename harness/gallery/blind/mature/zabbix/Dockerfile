FROM debian:12-slim

# The four projects begin with the same layer, so that it is built once.
RUN printf '#!/bin/sh\nexit 101\n' > /usr/sbin/policy-rc.d && chmod +x /usr/sbin/policy-rc.d \
 && mkdir /etc/postgresql-common && echo 'create_main_cluster = false' > /etc/postgresql-common/createcluster.conf \
 && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io -o Dpkg::Options::=--force-confold \
    postgresql-15 nginx php-fpm php-cli php-pgsql php-curl php-gd php-intl php-mbstring php-xml curl

RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io \
    zabbix-server-pgsql zabbix-frontend-php zabbix-sender supervisor

ENV PATH=/usr/lib/postgresql/15/bin:$PATH PGDATA=/var/lib/postgresql/data
WORKDIR /app
COPY install.sh item.sql ./
RUN runuser -u postgres sh install.sh
COPY zabbix.conf.php /etc/zabbix/
COPY *.conf after-database send.sh ./
