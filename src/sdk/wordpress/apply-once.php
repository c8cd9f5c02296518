<?php

/**
 * Plugin Name: Apply webhooks once
 * Description: Applies each webhook that hookonce forwards exactly once.
 * Requires at least: 6.1
 * Requires PHP: 8.0
 *
 * To install it, copy this file to wp-content/mu-plugins. It needs MySQL or MariaDB, and
 * creates the table wp_webhook_marks when the first forward arrives.
 *
 * It wraps REST routes, and the handlers of admin-post.php, admin-ajax.php and WooCommerce's
 * wc-api, whenever a request has a Hookonce-Key header. They must write through $wpdb.
 *
 * Keep the marks forever, or for twice the sink's idempotency_window if you set one.
 */

declare(strict_types=1);

namespace Hookonce;

use mysqli;
use WP_Error;
use WP_REST_Request;
use WP_REST_Response;

final class ApplyOnce
{
    /** MySQL commits before these statements. */
    private const COMMITS = '/^(?:(?:ALTER|CREATE|DROP)\s++(?!TEMPORARY)|SET\s[^=]*autocommit'
        . '|(?:ANALYZE|FLUSH|GRANT|LOCK|OPTIMIZE|RENAME|REPAIR|REVOKE|TRUNCATE)\b)/i';
    /** The part of a write that names its tables. */
    private const WRITES = '/^(?:INSERT|REPLACE|UPDATE|DELETE)\b.*?(?:\(|\b(?:SET|VALUES?|SELECT|WHERE)\b|$)/is';

    private bool $started = false;
    private ?WP_REST_Request $request = null;
    /** The connection, while the transaction is open. */
    private ?mysqli $connection = null;
    private string $table;
    private int $reconnectRetries;
    private int $earlierErrors;
    private int $writes = 0;
    private bool $routeInTransaction = false;
    /** @var string[] the tables that cannot roll back */
    private array $unsafeTables;

    public function __construct(private string $key)
    {
        add_filter('rest_dispatch_request', [$this, 'beforeRestRoute'], PHP_INT_MIN, 2);
        add_filter('rest_request_after_callbacks', [$this, 'afterRestRoute'], PHP_INT_MAX, 3);
        add_action('all', [$this, 'beforeAnyHook']);
        add_action('shutdown', [$this, 'afterExit'], PHP_INT_MIN);
        add_filter('query', [$this, 'beforeQuery'], PHP_INT_MAX);
    }

    /** Runs after the route's permission_callback. A result other than null replaces the route. */
    public function beforeRestRoute(mixed $result, WP_REST_Request $request): mixed
    {
        if ($this->started || $request->get_header('Hookonce-Key') === null) {
            return $result; // An internal request.
        }
        $this->request = $request;
        http_response_code(500); // The status after die(), unless the route sets one.
        return $this->insertMark() ? $result : new WP_REST_Response('Already applied');
    }

    public function afterRestRoute(mixed $response, array $handler, WP_REST_Request $request): mixed
    {
        if ($request !== $this->request) {
            return $response;
        }
        $isSuccess = !is_wp_error($response) && intdiv((int) rest_ensure_response($response)->get_status(), 100) === 2;
        if ($this->finish($isSuccess) || !$isSuccess) {
            return $response;
        }
        return new WP_Error('hookonce_rolled_back', 'Rolled back', ['status' => 500]);
    }

    /** The other kinds of handler normally end with exit, so afterExit() goes by their status. */
    public function beforeAnyHook(string $hook): void
    {
        $isHandler = preg_match('/^(?:admin_post|wp_ajax)_nopriv/', $hook)
            || (preg_match('/^woocommerce_api_(?!request$)/', $hook) && did_action('woocommerce_api_request'));
        if ($isHandler && !$this->started && has_action($hook) && !$this->insertMark()) {
            exit('Already applied');
        }
    }

    public function afterExit(): void
    {
        $fatal = (error_get_last()['type'] ?? 0) & (E_ERROR | E_PARSE | E_COMPILE_ERROR | E_USER_ERROR);
        $this->connection && self::adoptStatusHeader();
        $isSuccess = intdiv((int) http_response_code(), 100) === 2;
        if ($this->connection && !$this->finish($isSuccess && !$fatal) && $isSuccess) {
            status_header(500);
        }
    }

    /** CGI and php-fpm take the status from a Status header, which http_response_code() does not report. */
    private static function adoptStatusHeader(): void
    {
        $header = current(preg_grep('/^Status:\s*\d{3}\b/i', headers_list()));
        if ($header === false || headers_sent()) {
            return;
        }
        header_remove('Status');
        $status = trim(substr($header, strlen('Status:')));
        if ($status[0] !== '2') { // A success never replaces an error.
            header("HTTP/1.1 $status");
        }
    }

    /** Returns whether the key is new. A concurrent duplicate waits here for the first transaction. */
    private function insertMark(): bool
    {
        global $wpdb, $EZSQL_ERROR;
        $this->started = true;
        if (!preg_match('/^[0-9a-f]{64}$/D', $this->key)) {
            $this->refuse('invalid Hookonce-Key', 400);
        }
        if (!$wpdb->dbh instanceof mysqli) {
            $this->refuse('this plugin needs MySQL or MariaDB');
        }
        ob_start(); // Output would send the headers before the commit.
        ini_set('display_errors', '0'); // A fatal error's message can bypass that buffer.
        $this->table = $wpdb->prefix . 'webhook_marks';
        $this->migrate();
        $this->unsafeTables = $wpdb->get_col("SELECT LOWER(table_name) FROM information_schema.tables
            WHERE table_schema = DATABASE() AND engine <> 'InnoDB'");
        if ($wpdb->last_error || $wpdb->query('START TRANSACTION') === false) {
            $this->refuse('cannot begin a transaction');
        }
        $this->connection = $wpdb->dbh;
        $this->earlierErrors = count($EZSQL_ERROR ?? []);
        // On a new connection, the rest of the route would be committed without the mark.
        [$this->reconnectRetries, $wpdb->reconnect_retries] = [$wpdb->reconnect_retries, 0];
        $isNew = $wpdb->query($wpdb->prepare("INSERT IGNORE INTO $this->table (id) VALUES (%s)", $this->key)) === 1;
        $wpdb->query('SAVEPOINT webhook');
        $this->writes = 0;
        return $isNew;
    }

    private function migrate(): void
    {
        global $wpdb;
        if (!$wpdb->get_var($wpdb->prepare('SHOW TABLES LIKE %s', $wpdb->esc_like($this->table)))) {
            require_once ABSPATH . 'wp-admin/includes/upgrade.php';
            dbDelta("CREATE TABLE $this->table (
                id char(64) NOT NULL,
                created_at timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP,
                PRIMARY KEY  (id)
            ) ENGINE=InnoDB");
        }
    }

    /** Commits if that is wanted and safe, and rolls back otherwise. Returns whether the forward is applied. */
    private function finish(bool $commit): bool
    {
        global $wpdb;
        if ($commit && ($this->hasFailed() || $this->routeInTransaction)) {
            error_log('hookonce: rolled back, because a statement failed or a transaction was left open');
            $commit = false;
        }
        // These statements bypass $wpdb, which could send them over another connection.
        [$db, $this->connection] = [$this->connection, null];
        $wpdb->reconnect_retries = $this->reconnectRetries;
        try {
            // The savepoint cannot be released if the transaction has ended.
            $commit = $commit && $db->query('RELEASE SAVEPOINT webhook') && $db->query('COMMIT');
            $ended = $commit || $db->query('ROLLBACK');
            $marked = $ended && ($db->query("SELECT 1 FROM $this->table WHERE id = '$this->key'")->num_rows ?? 0) > 0;
        } catch (\Throwable) { // The connection is closed.
            $commit = $marked = false;
        }
        if (!$commit && $this->writes > 0) {
            wp_cache_flush(); // A persistent object cache would show the retry what has been rolled back.
        }
        if ($marked && !headers_sent()) {
            header("Hookonce-Applied: $this->key"); // Beside an error status, this opens a review.
        }
        return $commit && $marked;
    }

    /** A duplicate key is no failure: routes use it to skip existing rows. */
    private function hasFailed(): bool
    {
        global $wpdb, $EZSQL_ERROR;
        if ($wpdb->dbh !== $this->connection) {
            return true;
        }
        if ($this->connection->errno === 1062 && $wpdb->last_error === $this->connection->error) {
            $this->earlierErrors = count($EZSQL_ERROR ?? []);
            return false;
        }
        return $wpdb->last_error !== '' || count($EZSQL_ERROR ?? []) > $this->earlierErrors;
    }

    /** After a failure, the transaction may be gone, so nothing more is run. */
    public function beforeQuery(?string $query): ?string
    {
        if (!$this->connection || !$query) {
            return $query;
        }
        if ($this->hasFailed()) {
            $this->refuse('an earlier statement has failed, or the connection has changed');
        }
        $sql = preg_replace('~^(?:\s+|/\*.*?\*/|--[^\n]*)+~s', '', $query);
        if (preg_match(self::COMMITS, $sql, $words)) {
            $this->refuse(trim($words[0]) . ' would commit the transaction');
        }
        if (preg_match(self::WRITES, $sql, $target)) {
            $names = preg_split('/[\s`",.(]+/', strtolower($target[0]));
            foreach (array_intersect($names, $this->unsafeTables) as $name) {
                $this->refuse("the table $name cannot roll back; convert it to InnoDB");
            }
            $this->writes++;
        }
        $control = '/^(BEGIN|START\s+TRANSACTION|COMMIT|ROLLBACK)\b(?!.*\bTO\b)[\w\s,]*;?\s*$/is';
        return preg_match($control, $sql, $words) ? $this->nested(strtoupper($words[1])) : $query;
    }

    /** Turns the route's own transaction into a savepoint. */
    private function nested(string $word): string
    {
        $wasInTransaction = $this->routeInTransaction;
        $this->routeInTransaction = $word !== 'COMMIT' && $word !== 'ROLLBACK';
        if ($this->routeInTransaction || !$wasInTransaction) {
            return 'SAVEPOINT route';
        }
        return $word === 'ROLLBACK' ? 'ROLLBACK TO SAVEPOINT route' : 'RELEASE SAVEPOINT route';
    }

    /** Ends the request, because code that uses $wpdb does not expect exceptions. */
    private function refuse(string $reason, int $status = 500): void
    {
        $this->connection && $this->finish(false);
        error_log("hookonce: $reason");
        status_header($status);
        exit($status === 400 ? $reason : 'Rolled back; see the error log');
    }
}

if (isset($_SERVER['HTTP_HOOKONCE_KEY'])) {
    new ApplyOnce($_SERVER['HTTP_HOOKONCE_KEY']);
}
