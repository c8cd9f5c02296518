<?php

// The router of a WordPress site with apply-once.php in mu-plugins; on the command line, its installer.
// The query parameter "style" says what kind of handler /stripe leads to.

define('ABSPATH', __DIR__ . '/');
require 'php_route.php';
require ABSPATH . 'wp-includes/plugin.php';

class Database
{
    public function run(string $sql): void
    {
        $GLOBALS['wpdb']->query($sql);
    }

    public function reconnect(): void
    {
        $GLOBALS['wpdb']->db_connect();
    }

    public function __call(string $name, array $arguments): void
    {
        $this->run($name === 'begin' ? 'START TRANSACTION' : $name);
    }
}

function handler(): void
{
    status_header(work(new Database()));
    exit('from the route');
}

function rest_route(): WP_REST_Response|WP_Error
{
    rest_do_request('/'); // an internal request must not end the transaction
    $status = work(new Database());
    return $status === 409 ? new WP_Error('no', 'No', ['status' => 409]) : new WP_REST_Response('from the route', $status);
}

add_filter('pre_http_request', fn () => new WP_Error('offline', 'This site makes no requests.'));
add_filter('pre_wp_mail', fn () => true);
add_action('admin_post_nopriv_stripe', 'handler');
add_action('wp_ajax_nopriv_stripe', 'handler');
add_action('woocommerce_api_stripe', 'handler');
add_action('rest_api_init', fn () => register_rest_route('shop', '/stripe', [
    'methods' => 'POST', 'callback' => 'rest_route', 'permission_callback' => '__return_true',
]));

if (PHP_SAPI === 'cli') {
    define('WP_INSTALLING', true);
    require ABSPATH . 'wp-load.php';
    require ABSPATH . 'wp-admin/includes/upgrade.php';
    wp_install('Shop', 'admin', 'admin@shop.example', false);
    exit;
}
record_key();
$style = $_GET['style'] ?? 'rest';
if ($style === 'rest') {
    $_GET['rest_route'] = '/shop/stripe';
    require ABSPATH . 'wp-blog-header.php';
} elseif ($style === 'wc-api') { // Debian has no WooCommerce, so this fires its two actions.
    require ABSPATH . 'wp-load.php';
    do_action('woocommerce_api_request', 'stripe');
    do_action('woocommerce_api_stripe');
} else {
    $_REQUEST['action'] = $_GET['action'] ??= 'stripe';
    require ABSPATH . "wp-admin/$style.php";
}
