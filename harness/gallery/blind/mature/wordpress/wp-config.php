<?php
define('DB_HOST', getenv('WORDPRESS_DB_HOST'));
define('DB_NAME', 'wordpress');
define('DB_USER', 'wordpress');
define('DB_PASSWORD', 'only-for-this-test');
define('DB_CHARSET', 'utf8');
$table_prefix = 'wp_';

define('WP_SITEURL', 'http://wordpress');

// Other environments accept application passwords only over HTTPS.
define('WP_ENVIRONMENT_TYPE', 'local');

// WordPress would look for updates, and announce each post.
define('WP_HTTP_BLOCK_EXTERNAL', true);
define('DISABLE_WP_CRON', true);

require_once ABSPATH . 'wp-settings.php';
