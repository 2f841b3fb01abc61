#!/bin/sh
# Configures Tiny Tiny RSS and PHP during the build of the image.
set -eu

cat >/etc/tt-rss/database.php <<'END'
<?php
$dbtype = 'pgsql';
$dbserver = 'db';
$dbport = '5432';
$dbname = 'ttrss';
$dbuser = 'ttrss';
$dbpass = 'only-for-this-test';
END
chmod a+r /etc/tt-rss/*.php

define() {
  sed -i "s|define('$1',.*|define('$1', $2);|" /etc/tt-rss/config.php
}
define SELF_URL_PATH "'http://web-nginx/tt-rss/'"
define CHECK_FOR_UPDATES false
define LOG_DESTINATION "''"

sed -i 's/^listen = .*/listen = 9000/' /etc/php/8.2/fpm/pool.d/www.conf
echo 'catch_workers_output = yes' >>/etc/php/8.2/fpm/pool.d/www.conf
mkdir -p /run/php
ln -s /usr/share/tt-rss/www /var/www/html/tt-rss

# This release hides PHP 7's notices. PHP 8 calls them warnings, and would log many for each request.
sed -i 's/~E_NOTICE/~(E_NOTICE | E_WARNING | E_DEPRECATED)/' /usr/share/tt-rss/www/include/functions.php
