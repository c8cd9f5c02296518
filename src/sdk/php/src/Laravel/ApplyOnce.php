<?php

/**
 * Applies each webhook that hookonce forwards exactly once. For Laravel 8.83 or later, on
 * MySQL, MariaDB, SQLite or PostgreSQL.
 *
 * To install it, copy this file to app/Http/Middleware and the migration to
 * database/migrations, run php artisan migrate, and add the middleware to the route:
 *
 *     Route::post('/stripe', StripeController::class)->middleware(ApplyOnce::class);
 *
 * The route must write through the default connection, or the one that you name:
 * ApplyOnce::class . ':shop'.
 *
 * Keep the marks forever, or for twice the sink's idempotency_window if you set one.
 */

declare(strict_types=1);

namespace App\Http\Middleware;

use Closure;
use Illuminate\Database\Connection;
use Illuminate\Database\Events\QueryExecuted;
use Illuminate\Database\MySqlConnection;
use Illuminate\Http\Request;
use Illuminate\Support\Facades\DB;
use PDO;
use PDOException;
use PDOStatement;
use RuntimeException;
use Symfony\Component\HttpFoundation\Response;
use Throwable;
use WeakMap;

class ApplyOnce
{
    /** These statements would end the transaction; the second group only in MySQL. */
    private const ENDS = '/^(?:BEGIN|START\s+TRANSACTION|COMMIT|END|ROLLBACK(?!.*\bTO\b))\b/is';
    private const COMMITS = '/^(?:(?:ALTER|CREATE|DROP)\s++(?!TEMPORARY)|SET\s[^=]*autocommit'
        . '|(?:ANALYZE|FLUSH|GRANT|LOCK|OPTIMIZE|RENAME|REPAIR|REVOKE|TRUNCATE)\b)/i';
    /** The part of a write that names its tables. */
    private const WRITES = '/^(?:INSERT|REPLACE|UPDATE|DELETE)\b.*?(?:\(|\b(?:SET|VALUES?|SELECT|WHERE)\b|$)/is';

    /** The forward that has an open transaction. */
    public static ?self $open = null;
    private static ?WeakMap $watched = null;
    /** True from the start of a statement until it succeeds. */
    public bool $failed;
    /** True from a duplicate key until the next statement. */
    public bool $sawDuplicate = false;
    private Connection $db;
    private string $key;
    private int $outerLevel;
    /** @var string[] the tables that cannot roll back */
    private array $unsafeTables;

    public function handle(Request $request, Closure $next, ?string $connection = null): Response
    {
        if (!$request->headers->has('Hookonce-Key')) {
            return $next($request);
        }
        $this->key = (string) $request->headers->get('Hookonce-Key');
        if (!preg_match('/^[0-9a-f]{64}$/D', $this->key)) {
            return response('Invalid Hookonce-Key', 400);
        }
        $this->db = DB::connection($connection);
        headers_sent() || http_response_code(500); // The status after die(), unless the route sets one.
        ob_start(); // An echo would send the headers before the commit, so it is discarded.
        try {
            $response = $this->insertMark() ? $next($request) : response('Already applied');
            // By now, Laravel has turned an exception into a response.
            $committed = $this->end($response->isSuccessful() && !isset($response->exception));
        } finally {
            $this->end(false);
            ob_end_clean();
        }
        $marked = $this->isMarked();
        if ($response->isSuccessful() && !($committed && $marked)) {
            report(new RuntimeException('hookonce: rolled back, because the route or one of its statements failed'));
            $response = response('Rolled back', 500);
        }
        if ($marked) {
            $response->headers->set('Hookonce-Applied', $this->key); // Beside an error status, this opens a review.
        }
        return $response;
    }

    /** Returns whether the key is new. A concurrent duplicate waits here for the first transaction. */
    private function insertMark(): bool
    {
        $this->outerLevel = $this->db->transactionLevel();
        if ($this->outerLevel > 0 && !app()->runningUnitTests()) {
            throw new RuntimeException('hookonce: ApplyOnce must come before any middleware that opens a transaction');
        }
        $this->unsafeTables = !$this->db instanceof MySqlConnection ? [] : array_column(
            $this->db->selectFromWriteConnection("SELECT LOWER(table_name) AS name FROM information_schema.tables
                WHERE table_schema = DATABASE() AND engine <> 'InnoDB'"),
            'name',
        );
        $this->watch();
        $this->db->beginTransaction();
        [self::$open, $this->failed] = [$this, false];
        DB::extend($this->db->getName(), fn () => $this->refuse('the route may not open a new connection'));
        $this->db->beginTransaction(); // With a second level, a stray DB::commit() commits nothing.
        $isNew = $this->db->table('webhook_marks')->insertOrIgnore(['id' => $this->key]) === 1;
        $this->db->unprepared('SAVEPOINT webhook');
        return $isNew;
    }

    /** Commits if that is wanted and safe, and rolls back otherwise. Returns whether it has committed. */
    private function end(bool $commit): bool
    {
        if (self::$open !== $this) {
            return false;
        }
        self::$open = null;
        // This is DB::forgetExtension(), which Laravel 8 lacks.
        (function (string $name): void {
            unset($this->extensions[$name]);
        })->call(DB::getFacadeRoot(), $this->db->getName());
        try {
            if ($commit && !$this->failed && $this->db->transactionLevel() === $this->outerLevel + 2) {
                $this->db->unprepared('RELEASE SAVEPOINT webhook'); // Fails if the transaction has ended or is aborted.
                $this->db->commit();
                $this->db->commit();
                return true;
            }
            $this->db->rollBack($this->outerLevel);
        } catch (Throwable $error) {
            report($error);
            rescue(fn () => $this->db->rollBack($this->outerLevel), null, false);
            $this->db->disconnect();
        }
        return false;
    }

    private function isMarked(): bool
    {
        return $this->db->table('webhook_marks')->useWritePdo()->where('id', $this->key)->exists();
    }

    /** Listeners cannot be removed, so each connection gets them once. */
    private function watch(): void
    {
        $pdo = $this->db->getPdo();
        if (!$pdo->getAttribute(PDO::ATTR_PERSISTENT)) {
            $pdo->setAttribute(PDO::ATTR_STATEMENT_CLASS, [ApplyOnceStatement::class]);
        }
        if (self::$watched === null) {
            self::$watched = new WeakMap();
            register_shutdown_function(static fn () => self::$open?->afterExit());
        }
        if (!isset(self::$watched[$this->db])) {
            self::$watched[$this->db] = true;
            $this->db->beforeExecuting(static fn (string $sql, array $values, Connection $db) =>
                self::$open?->db === $db && self::$open->check($sql));
            $this->db->listen(static function (QueryExecuted $query): void {
                if (self::$open?->db === $query->connection) {
                    self::$open->failed = false;
                }
            });
        }
    }

    /** Runs before each statement. After a failure, the transaction may be gone, so nothing more is run. */
    private function check(string $sql): void
    {
        if ($this->failed || $this->db->transactionLevel() < $this->outerLevel + 2) {
            $this->refuse('an earlier statement has failed, or the transaction has ended');
        }
        if ($this->sawDuplicate && $this->sqliteHasRolledBack()) {
            $this->refuse('SQLite has rolled the transaction back');
        }
        $this->sawDuplicate = false;
        $this->failed = true;
        $sql = preg_replace('~^(?:\s+|/\*.*?\*/|--[^\n]*)+~s', '', $sql);
        $isMysql = $this->db instanceof MySqlConnection;
        if (preg_match(self::ENDS, $sql, $words) || ($isMysql && preg_match(self::COMMITS, $sql, $words))) {
            $this->refuse(trim($words[0]) . ' would end the transaction');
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
            return $this->db->getDriverName() === 'sqlite' && $this->db->getPdo()->exec('BEGIN') !== false;
        } catch (Throwable) {
            return false;
        }
    }

    private function refuse(string $reason): void
    {
        $this->failed = true;
        throw new RuntimeException("hookonce: $reason");
    }

    /** A route that calls exit or die() has succeeded only if it has set a 2xx status. */
    private function afterExit(): void
    {
        $fatal = (error_get_last()['type'] ?? 0) & (E_ERROR | E_PARSE | E_COMPILE_ERROR | E_USER_ERROR);
        self::adoptStatusHeader();
        $isSuccess = intdiv((int) http_response_code(), 100) === 2;
        $applied = $this->end($isSuccess && !$fatal) && $this->isMarked();
        if ($isSuccess && !headers_sent()) {
            header($applied ? "Hookonce-Applied: $this->key" : 'HTTP/1.1 500 Internal Server Error');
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
}

/** A duplicate key is no failure: routes, and firstOrCreate(), catch it to skip existing rows. */
class ApplyOnceStatement extends PDOStatement // phpcs:ignore PSR1.Classes.ClassDeclaration.MultipleClasses
{
    public function execute(?array $params = null): bool
    {
        try {
            return parent::execute($params);
        } catch (PDOException $error) {
            [$state, $code, $text] = $this->errorInfo() + [null, null, null];
            $isDuplicate = $state === '23505' || $code === 1062 || str_starts_with($text ?? '', 'UNIQUE constraint');
            if ($isDuplicate && ApplyOnce::$open !== null) {
                ApplyOnce::$open->failed = false;
                ApplyOnce::$open->sawDuplicate = true;
            }
            throw $error;
        }
    }
}
