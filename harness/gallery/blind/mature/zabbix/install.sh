#!/bin/sh
# Installs the schema during the build of the image, so that a copy of the project starts in seconds.
set -eu

initdb --auth-local trust --auth-host scram-sha-256 --locale C.UTF-8 --no-sync
echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
pg_ctl start -o '-c listen_addresses= -c fsync=off'
psql -c "create user zabbix superuser password 'only-for-this-test'"
createdb --owner zabbix zabbix

scripts=/usr/share/zabbix-server-pgsql
zcat $scripts/schema.sql.gz $scripts/images.sql.gz $scripts/data.sql.gz | psql -q -U zabbix -v ON_ERROR_STOP=1
psql -U zabbix -v ON_ERROR_STOP=1 -f item.sql
vacuumdb --analyze zabbix

# Each copy begins with a copy of the data directory, which needs none of the old log.
pg_ctl stop
pg_resetwal "$PGDATA"
