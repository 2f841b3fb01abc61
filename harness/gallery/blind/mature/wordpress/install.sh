#!/bin/sh
# Installs the site during the build of the image, so that a copy of the project starts in seconds.
set -eu

rm /var/www/html/*
cp -rL /usr/share/wordpress/. /var/www/html
cp wp-config.php /var/www/html

# Each copy begins with a copy of the data directory, most of which is the redo log.
cat >/etc/mysql/mariadb.conf.d/90-wordpress.cnf <<END
[mysqld]
bind-address = 0.0.0.0
skip-name-resolve
innodb_log_file_size = 8M
END
install -d -o mysql /run/mysqld
mariadbd --user=mysql --skip-networking &
mariadb-admin --wait=30 ping
mariadb -e "create database wordpress; grant all on wordpress.* to wordpress@'%' identified by 'only-for-this-test'"

WORDPRESS_DB_HOST=localhost php install.php
test -s password
chown -R www-data /var/www/html

mariadb-admin shutdown
wait

echo 'ServerName wordpress' >/etc/apache2/conf-enabled/name.conf
ln -sf /dev/stderr /var/log/apache2/error.log
ln -sf /dev/stdout /var/log/apache2/access.log
