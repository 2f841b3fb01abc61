#!/bin/sh
# Installs the wiki during the build of the image, so that a copy of the project starts in seconds.
set -eu
maintenance=/var/lib/mediawiki/maintenance

# Each copy begins with a copy of the data directory, most of which is the redo log.
cat >/etc/mysql/mariadb.conf.d/90-wiki.cnf <<END
[mysqld]
bind-address = 0.0.0.0
skip-name-resolve
innodb_log_file_size = 8M
innodb_buffer_pool_size = 32M
END
install -d -o mysql /run/mysqld
mariadbd --user=mysql --skip-networking &
mariadb-admin --wait=30 ping
mariadb -e "create database wiki; grant all on wiki.* to wiki@'%' identified by 'wiki'"

php $maintenance/install.php --confpath /etc/mediawiki --server http://wiki --scriptpath /mediawiki --skins Vector \
  --dbserver localhost --dbname wiki --dbuser wiki --dbpass wiki --pass only-for-this-test Gallery Admin

cat >>/etc/mediawiki/LocalSettings.php <<'END'
$wgPingback = false;
$wgUseInstantCommons = false;
$wgEnableEmail = false;

$wgCacheDirectory = '/var/cache/mediawiki';
$wgLocalisationCacheConf['store'] = 'array';
$wgLocalisationCacheConf['manualRecache'] = true;

// Each request of the load logs in, and would spend much of its time on the hash of the password.
$wgPasswordConfig['pbkdf2']['cost'] = '100';
END
php $maintenance/rebuildLocalisationCache.php --lang en
php $maintenance/createAndPromote.php Writer only-for-this-test
php $maintenance/runJobs.php
chown -R www-data /var/cache/mediawiki

mariadb-admin shutdown
wait

echo 'ServerName wiki' >/etc/apache2/conf-enabled/name.conf
ln -sf /dev/stderr /var/log/apache2/error.log
