<?php
// Creates the tables and the user, and keeps an application password for the load.
define('WP_INSTALLING', true);
require '/var/www/html/wp-load.php';
require ABSPATH . 'wp-admin/includes/upgrade.php';

// The installer would send a mail, and call the site.
add_filter('pre_wp_mail', '__return_false');
add_filter('pre_http_request', fn() => new WP_Error('offline'));
$site = wp_install('Gallery', 'writer', 'writer@example.invalid', false, '', 'only-for-this-test');

[$password] = WP_Application_Passwords::create_new_application_password($site['user_id'], ['name' => 'load']);
file_put_contents('/app/password', $password);
