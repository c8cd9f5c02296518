<?php

/**
 * Applies each webhook that hookonce forwards exactly once. For PHP 8 with PDO, on MySQL,
 * MariaDB, SQLite or PostgreSQL.
 *
 * To install it, run webhook_marks.sql, connect with this class in place of PDO, and wrap
 * the route. The route must write through that connection.
 *
 *     require 'OncePDO.php';
 *     $db = new Hookonce\OncePDO($dsn, $user, $password);
 *     $db->applyOnce(function () use ($db) {
 *         // your route
 *     });
 *
 * Keep the marks forever, or for twice the sink's idempotency_window if you set one.
 */

declare(strict_types=1);

namespace Hookonce;

use PDO;
use PDOException;
use PDOStatement;
use RuntimeException;
use Throwable;

class OncePDO extends PDO
{
    /** The response's status until the route sets one. */
    private const NO_STATUS = 599;
    /** MySQL commits before these statements. */
    private const COMMITS = '/^(?:(?:ALTER|CREATE|DROP)\s++(?!TEMPORARY)|SET\s[^=]*autocommit'
        . '|(?:ANALYZE|FLUSH|GRANT|LOCK|OPTIMIZE|RENAME|REPAIR|REVOKE|TRUNCATE)\b)/i';
    /** The part of a write that names its tables. */
    private const WRITES = '/^(?:INSERT|REPLACE|UPDATE|DELETE)\b.*?(?:\(|\b(?:SET|VALUES?|SELECT|WHERE)\b|$)/is';

    /** The connection whose forward has an open transaction. */
    private static ?self $open = null;
    private ?string $key;
    private bool $isMysql;
    private bool $failed = false;
    /** Checked before the next statement, because the route may first read errorInfo(). */
    private bool $sawDuplicate = false;
    private bool $routeInTransaction = false;
    /** @var string[] the tables that cannot roll back */
    private array $unsafeTables = [];

    public function __construct(
        private string $dsn,
        ?string $username = null,
        #[\SensitiveParameter] ?string $password = null,
        ?array $options = null,
    ) {
        if (self::$open?->dsn === $dsn) {
            self::$open->refuse('the route opened a second connection, which is outside the transaction');
        }
        $this->key = $_SERVER['HTTP_HOOKONCE_KEY'] ?? null;
        if ($this->key !== null) {
            ini_set('display_errors', '0'); // Otherwise PHP responds to a fatal error with 200.
            $options[PDO::ATTR_PERSISTENT] = false;
            $options[PDO::ATTR_STATEMENT_CLASS] = [OnceStatement::class, [$this]];
        }
        parent::__construct($dsn, $username, $password, $options);
        $this->isMysql = $this->getAttribute(PDO::ATTR_DRIVER_NAME) === 'mysql';
    }

    /**
     * Runs the route, unless this forward has been applied before.
     *
     * An exit or die() counts as a failure unless the route has set a 2xx status, because
     * die('error') responds with 200. If your route sets an error status for every failure,
     * and ends with a plain exit otherwise, pass exitIsSuccess: true.
     */
    public function applyOnce(callable $route, bool $exitIsSuccess = false): void
    {
        if ($this->key === null) {
            $route();
            return;
        }
        if (!preg_match('/^[0-9a-f]{64}$/D', $this->key)) {
            header('HTTP/1.1 400 Invalid Hookonce-Key');
            return;
        }
        http_response_code(self::NO_STATUS);
        ob_start(); // Output would send the headers before the commit.
        register_shutdown_function(function () use ($exitIsSuccess): void {
            $fatal = (error_get_last()['type'] ?? 0) & (E_ERROR | E_PARSE | E_COMPILE_ERROR | E_USER_ERROR);
            self::adoptStatusHeader();
            $this->finish(!$fatal && ($exitIsSuccess || http_response_code() !== self::NO_STATUS));
        });
        try {
            if ($this->insertMark()) {
                $route();
            }
        } catch (Throwable $error) {
            $this->finish(false);
            throw $error;
        }
        $this->finish(true);
    }

    /** Returns whether the key is new. A concurrent duplicate waits here for the first transaction. */
    private function insertMark(): bool
    {
        parent::beginTransaction() || throw new RuntimeException('hookonce: cannot begin a transaction');
        self::$open = $this;
        if ($this->isMysql) {
            $this->unsafeTables = $this->query("SELECT LOWER(table_name) FROM information_schema.tables
                WHERE table_schema = DATABASE() AND engine <> 'InnoDB'")->fetchAll(PDO::FETCH_COLUMN);
        }
        $inserted = $this->exec($this->isMysql // applyOnce() has checked that the key is only hex digits.
            ? "INSERT IGNORE INTO webhook_marks (id) VALUES ('$this->key')"
            : "INSERT INTO webhook_marks (id) VALUES ('$this->key') ON CONFLICT (id) DO NOTHING");
        $this->exec('SAVEPOINT webhook');
        return $inserted === 1;
    }

    /** Commits or rolls back, and confirms the mark if the database then has it. */
    private function finish(bool $completed): void
    {
        if (self::$open !== $this) {
            return;
        }
        self::$open = null;
        self::adoptStatusHeader();
        $status = http_response_code() === self::NO_STATUS ? 200 : http_response_code();
        $isSuccess = $status >= 200 && $status < 300;
        $commit = $completed && $isSuccess && !$this->failed && !$this->routeInTransaction;
        $marked = false;
        $errorMode = $this->getAttribute(PDO::ATTR_ERRMODE);
        $this->setAttribute(PDO::ATTR_ERRMODE, PDO::ERRMODE_SILENT);
        // The savepoint cannot be released if the transaction has ended or is aborted.
        $commit = $commit && parent::exec('RELEASE SAVEPOINT webhook') !== false && parent::commit();
        if (!parent::inTransaction() || parent::rollBack()) {
            $mark = parent::query("SELECT 1 FROM webhook_marks WHERE id = '$this->key'");
            $marked = $mark && $mark->fetchAll();
        }
        $this->setAttribute(PDO::ATTR_ERRMODE, $errorMode);
        if (headers_sent($file, $line)) {
            error_log("hookonce: cannot send Hookonce-Applied, because output started at $file:$line");
            return; // The retry will find the mark, if there is one.
        }
        if ($marked) {
            header("Hookonce-Applied: $this->key"); // Beside an error status, this opens a review.
        }
        if ($isSuccess && !($commit && $marked)) {
            error_log($completed ? 'hookonce: rolled back, because a statement failed or a transaction was left open'
                : 'hookonce: rolled back, because the route failed or called exit without setting a status');
            header('HTTP/1.1 500 Internal Server Error');
        } elseif (http_response_code() === self::NO_STATUS) {
            http_response_code(200);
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
        if ($status[0] !== '2' || http_response_code() === self::NO_STATUS) { // A success never replaces an error.
            header("HTTP/1.1 $status");
        }
    }

    /**
     * Runs one call to the database. After a failure, the transaction may be gone, so nothing
     * more is run. A duplicate key is no failure: routes catch it to skip existing rows.
     */
    public function guard(string $sql, PDO|PDOStatement $caller, callable $call): mixed
    {
        if (self::$open !== $this) {
            return $call();
        }
        $this->check(self::withoutLeadingComments($sql));
        $result = false;
        try {
            return $result = $call();
        } finally {
            [$state, $code, $text] = $caller->errorInfo() + [null, null, null];
            $isDuplicate = $state === '23505' || $code === 1062 || str_starts_with($text ?? '', 'UNIQUE constraint');
            $this->failed = $this->failed || ($result === false && !$isDuplicate);
            $this->sawDuplicate = $isDuplicate;
        }
    }

    private function check(string $sql): void
    {
        if ($this->failed) {
            $this->refuse('an earlier statement has failed');
        }
        if ($this->sawDuplicate && $this->sqliteHasRolledBack()) {
            $this->refuse('SQLite has rolled the transaction back');
        }
        $this->sawDuplicate = false;
        if ($this->isMysql && preg_match(self::COMMITS, $sql, $words)) {
            $this->refuse(trim($words[0]) . ' would commit the transaction');
        }
        if (preg_match(self::WRITES, $sql, $target)) {
            $names = preg_split('/[\s`",.(]+/', strtolower($target[0]));
            foreach (array_intersect($names, $this->unsafeTables) as $name) {
                $this->refuse("the table $name cannot roll back; convert it to InnoDB");
            }
        }
    }

    /** INSERT OR ROLLBACK ends SQLite's transaction, unnoticed by PDO. BEGIN succeeds only in that case. */
    private function sqliteHasRolledBack(): bool
    {
        try {
            return $this->getAttribute(PDO::ATTR_DRIVER_NAME) === 'sqlite' && @parent::exec('BEGIN') !== false;
        } catch (Throwable) {
            return false;
        }
    }

    private function refuse(string $reason): void
    {
        $this->failed = true;
        throw new PDOException("hookonce: $reason");
    }

    private static function withoutLeadingComments(string $sql): string
    {
        return preg_replace('~^(?:\s+|/\*.*?\*/|--[^\n]*)+~s', '', $sql);
    }

    /** Turns the route's own transaction into a savepoint. */
    private function nested(string $sql): string
    {
        $control = '/^(BEGIN|START\s+TRANSACTION|COMMIT|END|ROLLBACK)\b(?!.*\bTO\b)[\w\s,]*;?\s*$/is';
        if (self::$open !== $this || !preg_match($control, self::withoutLeadingComments($sql), $words)) {
            return $sql;
        }
        $word = strtoupper($words[1]);
        $wasInTransaction = $this->routeInTransaction;
        $this->routeInTransaction = !in_array($word, ['COMMIT', 'END', 'ROLLBACK'], true);
        if ($this->routeInTransaction || !$wasInTransaction) {
            return 'SAVEPOINT route';
        }
        return $word === 'ROLLBACK' ? 'ROLLBACK TO SAVEPOINT route' : 'RELEASE SAVEPOINT route';
    }

    public function exec(string $statement): int|false
    {
        $sql = $this->nested($statement);
        return $this->guard($sql, $this, fn () => parent::exec($sql));
    }

    public function query(string $query, ?int $fetchMode = null, mixed ...$fetchModeArgs): PDOStatement|false
    {
        $sql = $this->nested($query);
        return $this->guard($sql, $this, fn () => parent::query($sql, $fetchMode, ...$fetchModeArgs));
    }

    public function prepare(string $query, array $options = []): PDOStatement|false
    {
        return $this->guard('', $this, fn () => parent::prepare($this->nested($query), $options));
    }

    public function beginTransaction(): bool
    {
        return self::$open === $this ? $this->exec('BEGIN') !== false : parent::beginTransaction();
    }

    public function commit(): bool
    {
        return self::$open === $this ? $this->exec('COMMIT') !== false : parent::commit();
    }

    public function rollBack(): bool
    {
        // After a failure, finish() rolls back everything.
        return self::$open === $this ? $this->failed || $this->exec('ROLLBACK') !== false : parent::rollBack();
    }

    public function inTransaction(): bool
    {
        return self::$open === $this ? $this->routeInTransaction : parent::inTransaction();
    }
}

// phpcs:ignore PSR1.Classes.ClassDeclaration.MultipleClasses
class OnceStatement extends PDOStatement
{
    private function __construct(private OncePDO $db)
    {
    }

    public function execute(?array $params = null): bool
    {
        return $this->db->guard($this->queryString, $this, fn () => parent::execute($params));
    }
}
