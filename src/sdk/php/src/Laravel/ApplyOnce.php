<?php

/**
 * Applies each webhook that hookonce forwards exactly once. For Laravel 8.83 or later, on
 * MySQL, MariaDB, SQLite or PostgreSQL.
 *
 * To install it without Composer, copy this file to app/Http/Middleware and the migration to
 * database/migrations. Run php artisan migrate, set HOOKONCE_SECRET in .env, and call once()
 * after the route has checked the provider's signature:
 *
 *     $headers = ApplyOnce::once($request, DB::connection(), function () use ($event): void {
 *         // your models and queries
 *     });
 *     return response()->noContent(headers: $headers);
 *
 * A route that you cannot change can have the class as its middleware, if it then passes
 * hookonce check-route. It must write through the default connection, or the one that you
 * name: ApplyOnce::class . ':shop'.
 *
 *     Route::post('/stripe', StripeController::class)->middleware(ApplyOnce::class);
 *
 * Keep the marks forever, or for twice the sink's idempotency_window if you set one.
 */

// phpcs:disable PSR1.Classes.ClassDeclaration.MultipleClasses -- this file must work alone

declare(strict_types=1);

namespace App\Http\Middleware;

use Closure;
use Dotenv\Dotenv;
use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Contracts\Support\Responsable;
use Illuminate\Database\Connection;
use Illuminate\Database\Events\QueryExecuted;
use Illuminate\Http\Request;
use Illuminate\Queue\CallQueuedHandler;
use Illuminate\Queue\DatabaseQueue;
use Illuminate\Queue\Queue;
use Illuminate\Queue\SyncQueue;
use Illuminate\Support\Facades\DB;
use LogicException;
use PDO;
use RuntimeException;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\HttpKernel\Exception\HttpException;
use Throwable;
use UnexpectedValueException;
use WeakMap;

class ApplyOnce
{
    /**
     * Runs the work in one transaction with the forward's mark, unless that mark exists already.
     * If the work throws, or has caught a database error other than a duplicate key, it rolls back and throws.
     *
     * @param callable(Connection): mixed $work
     * @param ?string $secret overrides services.hookonce.secret and HOOKONCE_SECRET
     * @return array<string, string> the headers for a 2xx response; none if the request is not a forward
     * @throws HttpException for a rejected key, or a failure after the commit. Let Laravel render it.
     */
    public static function once(
        Request $request,
        Connection $db,
        callable $work,
        #[\SensitiveParameter] ?string $secret = null,
    ): array {
        $forward = self::accept($request, 'function', $secret) ?? ApplyOnceForward::withoutKey();
        $transaction = new ApplyOnceTransaction($forward, $db, isMiddleware: false);
        try {
            $result = $transaction->begin() ? $work($db) : null;
            if ($result instanceof Response || $result instanceof Responsable) {
                throw new LogicException('hookonce: the work must not respond; throw or abort() to roll back');
            }
            if ($result instanceof \Generator) {
                throw new LogicException('hookonce: the work must not be a generator, because nothing would run it');
            }
            return $transaction->commit();
        } finally {
            $transaction->rollBack();
        }
    }

    public function handle(Request $request, Closure $next, ?string $connection = null): Response
    {
        if (!$request->headers->has('Hookonce-Key')) {
            return $next($request);
        }
        try {
            $forward = self::accept($request, 'middleware', null);
        } catch (ApplyOnceException $error) {
            return $error->render();
        }
        $transaction = new ApplyOnceTransaction($forward, DB::connection($connection), isMiddleware: true);
        headers_sent() || http_response_code(500); // The status after die(), unless the route sets one.
        ob_start(); // An echo would send the headers before the commit, so it is discarded.
        try {
            $response = $transaction->begin() ? $next($request) : self::text('Already applied', 200);
            return $response->isSuccessful() ? self::commit($transaction, $response) : $response;
        } finally {
            $transaction->rollBack();
            ob_end_clean();
        }
    }

    private static function commit(ApplyOnceTransaction $transaction, Response $response): Response
    {
        try {
            if (isset($response->exception)) { // By now, Laravel has turned it into a response.
                throw new RuntimeException('hookonce: rolled back, because the route threw an exception');
            }
            $response->headers->add($transaction->commit());
            return $response;
        } catch (ApplyOnceException $error) {
            return $error->render();
        } catch (Throwable $error) {
            report($error);
            return self::text("Not confirmed; see the application's log", 500);
        }
    }

    private static function accept(
        Request $request,
        string $method,
        #[\SensitiveParameter] ?string $secret,
    ): ?ApplyOnceForward {
        if (!$request->headers->has('Hookonce-Key')) {
            return null;
        }
        $header = fn (string $name): ?string => $request->headers->has($name) ? "{$request->header($name)}" : null;
        $body = fn (): string => $request->getContent();
        try {
            return ApplyOnceForward::accept('laravel', $method, $header, $body, self::secret($secret));
        } catch (UnexpectedValueException $error) {
            throw new ApplyOnceException($error->getCode(), $error->getMessage());
        }
    }

    private static function secret(#[\SensitiveParameter] ?string $given): ?string
    {
        $secret = ApplyOnceForward::secret(trim($given ?? '') === '' ? config('services.hookonce.secret') : $given);
        if ($secret !== null || !app()->configurationIsCached()) {
            return $secret;
        }
        // After config:cache, Laravel no longer loads .env, and the key would silently go unverified.
        $variables = Dotenv::createArrayBacked(app()->environmentPath(), app()->environmentFile())->safeLoad();
        return $variables['HOOKONCE_SECRET'] ?? null;
    }

    /**
     * @internal A response of the library's own. hookonce shows its line to the operator.
     * @param array<string, string> $headers
     */
    public static function text(string $line, int $status, array $headers = []): Response
    {
        $headers += ['Content-Type' => 'text/plain', 'Cache-Control' => 'no-store'];
        return new \Illuminate\Http\Response($line, $status, $headers);
    }
}

/** Laravel renders it as one line of text, with its status and headers. */
final class ApplyOnceException extends HttpException
{
    public function render(): Response
    {
        return ApplyOnce::text($this->getMessage(), $this->getStatusCode(), $this->getHeaders());
    }
}

/** @internal The transaction of one request. Its end restores whatever it has changed, as Octane requires. */
final class ApplyOnceTransaction
{
    /** These statements would end the transaction. */
    private const ENDS = '/^(?:BEGIN|START\s+TRANSACTION|COMMIT|END|ROLLBACK(?!.*\bTO\b))\b/is';

    /** The transaction whose work is running. */
    private static ?self $running = null;
    /** @var ?WeakMap<Connection, true> */
    private static ?WeakMap $watched = null;
    private PDO $pdo;
    private ApplyOnceGuard $guard;
    private ApplyOnceJobs $jobs;
    private int $outerLevel;
    private bool $isOpen = false;
    /** @var list<callable> the steps that undo watch() */
    private array $restore = [];
    /** From the start of a statement until it succeeds: the number of duplicate keys before it. */
    private ?int $unfinished = null;

    public function __construct(private ApplyOnceForward $forward, private Connection $db, private bool $isMiddleware)
    {
    }

    /** Returns whether the work must run. A concurrent duplicate waits here for the first transaction. */
    public function begin(): bool
    {
        $this->outerLevel = $this->db->transactionLevel();
        if (self::$running !== null || ($this->outerLevel > 0 && !app()->runningUnitTests())) {
            throw new LogicException('hookonce: ApplyOnce needs its own transaction, but one is already open');
        }
        $this->db->selectFromWriteConnection('SELECT 1'); // Replaces a connection that was lost while it was idle.
        $this->pdo = $this->db->getPdo();
        $this->guard = new ApplyOnceGuard($this->pdo);
        $this->jobs = new ApplyOnceJobs($this->forward, $this->db);
        $table = $this->db->getQueryGrammar()->wrapTable('webhook_marks');
        $this->forward->connect($this->guard, $this->guard->driver(), $table);
        if ($this->isMiddleware && $this->outerLevel === 0) {
            $this->forward->useReadCommitted();
        }
        $this->db->beginTransaction();
        $this->isOpen = true;
        $this->db->beginTransaction(); // With a second level, a stray DB::commit() commits nothing.
        $isNew = $this->forward->insertMark();
        $isNew && $this->watch();
        return $isNew;
    }

    /**
     * Commits, unless this is a trial, and returns the response's headers.
     *
     * @return array<string, string>
     */
    public function commit(): array
    {
        if (!$this->isIntact()) {
            throw new RuntimeException('hookonce: rolled back, because a statement failed or a transaction was open');
        }
        $this->close();
        $this->jobs->reportCallbacks();
        $commit = function (): void {
            $this->db->commit();
            $this->db->commit(); // Laravel now queues the jobs, and runs the other callbacks.
        };
        try {
            return $this->forward->finish($commit, fn () => $this->undo());
        } catch (Throwable $error) {
            $confirmation = $this->forward->confirmationIfMarked();
            if ($confirmation === []) {
                throw $error;
            }
            report($error);
            // A retry would be skipped as a duplicate. A confirmation beside an error opens a review.
            $line = "Committed, but then failed, so jobs or writes may be missing; see the application's log";
            throw new ApplyOnceException(500, $line, $error, $confirmation);
        }
    }

    /** Does nothing unless the transaction is open. */
    public function rollBack(): void
    {
        if ($this->isOpen) {
            $this->close();
            $this->forward->rollBack(fn () => $this->undo(), $this->guard->hasDeadlocked);
        }
    }

    private function isIntact(): bool
    {
        return !$this->guard->hasFailed && !$this->lastStatementFailed()
            && $this->db->transactionLevel() === $this->outerLevel + 2;
    }

    /** Laravel has an event for the success of a statement, but none for its failure. */
    private function lastStatementFailed(): bool
    {
        return $this->unfinished === $this->guard->duplicateKeys;
    }

    private function close(): void
    {
        $this->isOpen = false;
        while ($step = array_pop($this->restore)) {
            $step();
        }
    }

    private function undo(): void
    {
        try {
            $this->db->rollBack($this->outerLevel);
        } catch (Throwable) { // The transaction has ended, but Laravel still counts it.
            $this->db->disconnect();
        }
        if ($this->db->transactionLevel() === 0) { // After a disconnection, Laravel has left both in place.
            rescue(fn () => $this->guard->rollBack(), null, false);
            app('db.transactions')->rollback($this->db->getName(), 0);
        }
        $this->jobs->releaseLocks();
    }

    /** Makes the work's failed statements, new connections and jobs known, until close(). */
    private function watch(): void
    {
        $this->listen();
        [self::$running, $this->guard->isActive] = [$this, true];
        $this->restore[] = fn () => [self::$running, $this->guard->isActive] = [null, false];
        if (!$this->pdo->getAttribute(PDO::ATTR_PERSISTENT)) {
            $class = $this->pdo->getAttribute(PDO::ATTR_STATEMENT_CLASS);
            $this->pdo->setAttribute(PDO::ATTR_STATEMENT_CLASS, [ApplyOnceStatement::class, [$this->guard]]);
            $this->restore[] = fn () => $this->pdo->setAttribute(PDO::ATTR_STATEMENT_CLASS, $class);
        }
        $extensions = (fn (): array => $this->extensions)->call(DB::getFacadeRoot());
        DB::extend($this->db->getName(), fn () => $this->guard->refuse('the route may not open a new connection'));
        $this->restore[] = fn () => (fn () => $this->extensions = $extensions)->call(DB::getFacadeRoot());
        $this->jobs->hold();
        $this->restore[] = fn () => $this->jobs->stopHolding();
    }

    /** Listeners cannot be removed, so each connection gets them once. */
    private function listen(): void
    {
        if (self::$watched === null) {
            self::$watched = new WeakMap();
            register_shutdown_function(static fn () => self::$running?->afterExit());
        }
        if (!isset(self::$watched[$this->db])) {
            self::$watched[$this->db] = true;
            $this->db->beforeExecuting(static fn (string $sql, array $values, Connection $db) =>
                self::$running?->db === $db && self::$running->check($sql));
            $this->db->listen(static function (QueryExecuted $query): void {
                if (self::$running?->db === $query->connection) {
                    self::$running->unfinished = null;
                }
            });
        }
    }

    /** Runs before each statement. After a failure, the transaction may be gone, so nothing more is run. */
    private function check(string $sql): void
    {
        if ($this->lastStatementFailed() || $this->db->transactionLevel() < $this->outerLevel + 2) {
            $this->guard->refuse('an earlier statement has failed, or the transaction has ended');
        }
        $this->guard->check();
        $this->unfinished = $this->guard->duplicateKeys;
        $comments = '~^(?:\s+|/\*.*?\*/|--[^\n]*)+~s';
        if ($this->isMiddleware && preg_match(self::ENDS, preg_replace($comments, '', $sql), $words)) {
            $this->guard->refuse("$words[0] would end the transaction");
        }
    }

    /** A middleware's route that calls exit or die() has succeeded only if it has set a 2xx status. */
    private function afterExit(): void
    {
        $fatal = (error_get_last()['type'] ?? 0) & (E_ERROR | E_PARSE | E_COMPILE_ERROR | E_USER_ERROR);
        self::adoptStatusHeader();
        $isSuccess = intdiv((int) http_response_code(), 100) === 2;
        [$headers, $isApplied] = [[], false];
        try {
            if ($isSuccess && !$fatal && $this->isMiddleware) {
                [$headers, $isApplied] = [$this->commit(), true];
            }
        } catch (ApplyOnceException $error) {
            $headers = $error->getHeaders();
        } catch (Throwable $error) {
            report($error);
        }
        $this->isOpen && error_log('hookonce: rolled back, because the script ended inside the transaction');
        $this->rollBack();
        if ($isSuccess && !headers_sent()) {
            array_walk($headers, fn (string $value, string $name) => header("$name: $value"));
            $isApplied || header('HTTP/1.1 500 Internal Server Error');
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

/**
 * @internal Keeps a worker from starting a job before the job's rows are committed. Laravel builds
 * each job's payload just before it reads the queue's after_commit, so a payload hook sets that.
 */
final class ApplyOnceJobs
{
    /** @var WeakMap<Queue, array{?bool}> each changed queue's own after_commit */
    private WeakMap $settings;
    /** @var list<ShouldBeUnique> */
    private array $uniqueJobs = [];

    public function __construct(private ApplyOnceForward $forward, private Connection $db)
    {
        $this->settings = new WeakMap();
    }

    public function hold(): void
    {
        Queue::createPayloadUsing($this);
    }

    public function stopHolding(): void
    {
        $isOther = fn (mixed $hook): bool => $hook !== $this;
        Closure::bind(static function () use ($isOther): void {
            Queue::$createPayloadCallbacks = array_values(array_filter(Queue::$createPayloadCallbacks, $isOther));
        }, null, Queue::class)();
        foreach ($this->settings as $queue => [$afterCommit]) {
            self::setAfterCommit($queue, $afterCommit);
        }
    }

    /**
     * The payload hook. It adds nothing to the payload.
     *
     * @param array<string, mixed> $payload
     * @return array{}
     */
    public function __invoke(?string $connection, mixed $name, array $payload): array
    {
        $queue = $connection === null ? null : app('queue')->connection($connection);
        if (!$queue instanceof Queue || $queue instanceof SyncQueue) {
            return [];
        }
        $job = is_array($payload['data']) ? $payload['data']['command'] ?? null : null;
        $isOutside = !$queue instanceof DatabaseQueue || $queue->getDatabase() !== $this->db;
        $before = self::setAfterCommit($queue, $isOutside);
        $this->settings[$queue] ??= [$before];
        if ($isOutside && is_object($job) && isset($job->afterCommit)) {
            $job->afterCommit = true; // Its beforeCommit() was not meant for this transaction.
        }
        if ((fn (): bool => (bool) $this->shouldDispatchAfterCommit($job))->call($queue)) {
            $this->forward->flag('deferred-jobs');
        }
        if ($job instanceof ShouldBeUnique) {
            $this->uniqueJobs[] = $job;
        }
        return [];
    }

    /** Whatever Laravel runs after the commit may be a job, or dispatch one, and a crash would lose it. */
    public function reportCallbacks(): void
    {
        $manager = app('db.transactions');
        $records = method_exists($manager, 'getPendingTransactions') // Later versions keep released savepoints apart.
            ? [...$manager->getPendingTransactions(), ...$manager->getCommittedTransactions()]
            : $manager->getTransactions();
        foreach ($records as $record) {
            if ($record->connection === $this->db->getName() && $record->getCallbacks() !== []) {
                $this->forward->flag('deferred-jobs');
            }
        }
    }

    /** After a rollback, the lock of a unique job that was never queued would make the retry skip that job. */
    public function releaseLocks(): void
    {
        while ($job = array_pop($this->uniqueJobs)) {
            rescue(fn () => (fn () => $this->ensureUniqueJobLockIsReleased($job))->call(app(CallQueuedHandler::class)));
        }
    }

    /** Returns the previous value. */
    private static function setAfterCommit(Queue $queue, mixed $value): mixed
    {
        return (function () use ($value): mixed {
            [$before, $this->dispatchAfterCommit] = [$this->dispatchAfterCommit ?? null, $value];
            return $before;
        })->call($queue);
    }
}

// BEGIN ApplyOnceForward, a generated copy of hookonce's Forward.php
/** @internal One request, and its mark. */
final class ApplyOnceForward // phpcs:ignore PSR1.Classes.ClassDeclaration.MultipleClasses
{
    public const VERSION = '1.2.0';
    private const TOLERANCE_SECONDS = 300;
    /** MySQL's warning that a rollback has left some changes in place. */
    private const INCOMPLETE_ROLLBACK = 1196;
    /** MariaDB's error for a savepoint in a transaction that has used an Aria table. */
    private const NO_SAVEPOINTS = 1178;

    /** @var callable(string): (list<list<mixed>>|int) */
    private $query;
    private bool $isMysql;
    private string $table;
    /** True once the work may start: the mark is new, and the savepoint is set. */
    private bool $hasSavepoint = false;
    /** @var list<list<mixed>> the mark that this request has inserted, as readMark() returns it */
    private array $ownMark = [];

    /** @param list<string> $library the elements of Hookonce-Library */
    private function __construct(private ?string $key, private bool $isTrial, private array $library)
    {
    }

    /**
     * Returns null if the request is not a forward.
     *
     * @param string $method "function" or "middleware"
     * @param callable(string): ?string $header returns a header of the request, or null
     * @param callable(): ?string $body returns the raw body, or null if it is unavailable
     * @param ?string $secret overrides the constant and the variable HOOKONCE_SECRET
     * @throws \UnexpectedValueException if the key is rejected. Its code is 400 or 403, and its message one line.
     */
    public static function accept(
        string $name,
        string $method,
        callable $header,
        callable $body,
        #[\SensitiveParameter]
        ?string $secret = null,
    ): ?self {
        $key = $header('Hookonce-Key');
        if ($key === null) {
            return null;
        }
        if (!preg_match('/^[0-9a-f]{64}$/D', $key)) {
            throw new \UnexpectedValueException('Invalid Hookonce-Key: it must be 64 lowercase hex digits', 400);
        }
        $library = [$name . '/' . self::VERSION, $method];
        $secret = self::secret($secret);
        if ($secret !== null) {
            $fault = self::signatureFault($key, $header, $body, $secret);
            if ($fault !== null) {
                throw new \UnexpectedValueException("Invalid Hookonce-Signature: $fault", 403);
            }
            $library[] = 'signed';
        }
        return new self($key, $header('Hookonce-Trial') === 'rollback', $library);
    }

    /** For a request that is not a forward: the same transaction, but no mark and no headers. */
    public static function withoutKey(): self
    {
        return new self(null, false, []);
    }

    /** Returns the argument, the constant or the variable HOOKONCE_SECRET: the first that is not empty. */
    public static function secret(#[\SensitiveParameter] ?string $given = null): ?string
    {
        $name = 'HOOKONCE_SECRET';
        $constant = defined($name) ? constant($name) : null;
        foreach ([$given, $constant, $_ENV[$name] ?? null, $_SERVER[$name] ?? null, getenv($name)] as $value) {
            if (is_string($value) && trim($value) !== '') {
                return trim($value);
            }
        }
        return null;
    }

    /** Returns why the signature is invalid, or null if it is valid. */
    private static function signatureFault(
        string $key,
        callable $header,
        callable $body,
        #[\SensitiveParameter]
        string $secret,
    ): ?string {
        $values = [];
        foreach (explode(',', $header('Hookonce-Signature') ?? '') as $element) {
            [$name, $value] = explode('=', trim($element), 2) + ['', ''];
            $values[$name][] = $value;
        }
        [$time, $digest] = [$values['t'][0] ?? '', $values['sha256'][0] ?? ''];
        if (!preg_match('/^[0-9]{1,18}$/D', $time) || $digest === '' || !isset($values['v1'])) {
            return 'it is missing or malformed';
        }
        $mac = hash_hmac('sha256', "hookonce:$key:$time:$digest:" . $header('Hookonce-Trial'), $secret);
        if (!array_filter($values['v1'], static fn (string $given): bool => hash_equals($mac, $given))) {
            return 'it does not match HOOKONCE_SECRET';
        }
        if (abs(time() - (int) $time) > self::TOLERANCE_SECONDS) {
            return 'its time differs from the clock of the application by more than 5 minutes';
        }
        $raw = $body();
        // PHP consumes the body of a multipart form.
        $isConsumed = $raw === '' && stripos($header('Content-Type') ?? '', 'multipart/form-data') === 0;
        if ($raw !== null && !$isConsumed && !hash_equals(hash('sha256', $raw), $digest)) {
            return 'it is for another body';
        }
        return null;
    }

    /**
     * @param callable(string): (list<list<mixed>>|int) $query runs a statement on the transaction's connection,
     *     unprepared and without reconnecting. It returns the rows of SELECT and SHOW, and otherwise
     *     the number of changed rows. It throws on failure.
     * @param string $driver as PDO names it
     * @param string $table as SQL, with any prefix and quotes
     */
    public function connect(callable $query, string $driver, string $table = 'webhook_marks'): void
    {
        [$this->query, $this->isMysql, $this->table] = [$query, $driver === 'mysql', $table];
    }

    /**
     * Lets the next transaction see current rows, as code that was written for autocommit expects.
     * With a binary log of statements, MySQL would refuse every write at that level, so it stays as it is.
     */
    public function useReadCommitted(): void
    {
        if (!$this->isMysql) {
            return;
        }
        $rows = ($this->query)("SHOW VARIABLES WHERE Variable_name IN ('log_bin', 'sql_log_bin', 'binlog_format')");
        $settings = array_column($rows, 1, 0);
        if (($settings['binlog_format'] ?? '') !== 'STATEMENT' || in_array('OFF', $settings, true)) {
            ($this->query)('SET TRANSACTION ISOLATION LEVEL READ COMMITTED');
        }
    }

    /** Returns whether the key is new. A concurrent duplicate waits here for the first transaction. */
    public function insertMark(): bool
    {
        if ($this->key === null) {
            ($this->query)('SAVEPOINT webhook');
            return $this->hasSavepoint = true;
        }
        $inserted = ($this->query)($this->isMysql // accept() has checked that the key is only hex digits.
            ? "INSERT IGNORE INTO $this->table (id) VALUES ('$this->key')"
            : "INSERT INTO $this->table (id) VALUES ('$this->key') ON CONFLICT (id) DO NOTHING");
        if ($inserted === 1 ? $this->hasPermanentWrites() : $this->marksArePermanent()) {
            $inserted === 1 && $this->deleteMark();
            throw new \RuntimeException("hookonce: the table $this->table cannot roll back; convert it to InnoDB");
        }
        if ($inserted !== 1) {
            return false;
        }
        // In MySQL, a plain read would fix the work's snapshot before the work has taken its locks.
        $this->ownMark = $this->readMark($this->isMysql ? ' FOR UPDATE' : '');
        ($this->query)('SAVEPOINT webhook');
        return $this->hasSavepoint = true;
    }

    /**
     * Ends the transaction of successful work or of a duplicate, and returns the response's headers.
     * If it throws, it has ended the transaction too, and isMarked() tells whether that was committed.
     *
     * @return array<string, string>
     */
    public function finish(callable $commit, callable $rollBack): array
    {
        if ($this->isTrial && $this->hasSavepoint) {
            $this->release(fn () => $this->rollBack($rollBack));
            $rollBack();
            return ['Hookonce-Trial' => 'rolled-back', 'Hookonce-Library' => implode('; ', $this->library)];
        }
        if ($this->hasSavepoint) {
            $this->release($rollBack);
        }
        try {
            $commit();
        } catch (\Throwable $error) {
            self::attempt($rollBack);
            throw $error;
        }
        if ($this->key === null) {
            return [];
        }
        if (!$this->isMarked()) {
            throw new \RuntimeException('hookonce: the mark is missing after the commit');
        }
        return $this->confirmation();
    }

    /** The savepoint is usable only if the transaction has neither ended nor been aborted. */
    private function release(callable $onFailure): void
    {
        try {
            $this->reportPermanentWrites();
            ($this->query)('RELEASE SAVEPOINT webhook');
        } catch (\Throwable $error) {
            self::attempt($onFailure);
            $reason = 'the transaction has ended early, or the work has caught a database error';
            throw new \RuntimeException("hookonce: $reason", 0, $error);
        }
    }

    /**
     * Ends the transaction of failed work, so that the retry runs the work again. It never throws.
     *
     * @param bool $hasDeadlocked any mark is then a duplicate's, even one with the same second as its created_at
     */
    public function rollBack(callable $rollBack, bool $hasDeadlocked = false): void
    {
        $this->hasSavepoint && self::attempt(fn () => $this->reportPermanentWrites());
        $hasEnded = $this->hasSavepoint && !self::attempt(fn () => ($this->query)('ROLLBACK TO SAVEPOINT webhook'));
        $this->hasSavepoint = false;
        self::attempt($rollBack);
        $hasEnded && !$hasDeadlocked && self::attempt(function (): void {
            // The work has committed it, as TRUNCATE does in MySQL. After a rollback, a duplicate may have.
            if ($this->ownMark !== [] && $this->readMark() === $this->ownMark) {
                $this->deleteMark();
                $this->isMysql && ($this->query)('COMMIT'); // The connection's autocommit may be off.
            }
        });
    }

    public function isMarked(): bool
    {
        return $this->key !== null && $this->readMark() !== [];
    }

    /**
     * Only for a mark that isMarked() has found. Beside an error status, these headers open a review.
     *
     * @return array<string, string>
     */
    public function confirmation(): array
    {
        return ['Hookonce-Applied' => $this->key, 'Hookonce-Library' => implode('; ', $this->library)];
    }

    /**
     * After finish() has thrown: the confirmation if the mark is committed all the same, and otherwise nothing.
     *
     * @return array<string, string>
     */
    public function confirmationIfMarked(): array
    {
        try {
            return $this->isMarked() ? $this->confirmation() : [];
        } catch (\Throwable) {
            return [];
        }
    }

    /** Adds a flag to Hookonce-Library. */
    public function flag(string $flag): void
    {
        $this->library = array_values(array_unique([...$this->library, $flag]));
    }

    /** @return list<list<mixed>> */
    private function readMark(string $lock = ''): array
    {
        return ($this->query)("SELECT * FROM $this->table WHERE id = '$this->key'$lock");
    }

    private function deleteMark(): void
    {
        ($this->query)("DELETE FROM $this->table WHERE id = '$this->key'");
    }

    private function reportPermanentWrites(): void
    {
        if (!in_array('no-rollback', $this->library, true) && $this->hasPermanentWrites()) {
            $this->flag('no-rollback');
            error_log('hookonce: no-rollback: the work wrote to a table that cannot roll back; convert it to InnoDB');
        }
    }

    /** Whether the transaction has written to a table that cannot roll back, such as a MyISAM table. */
    private function hasPermanentWrites(): bool
    {
        if (!$this->isMysql) {
            return false;
        }
        if (self::attempt(fn () => ($this->query)('SAVEPOINT webhook_probe'))) {
            ($this->query)('ROLLBACK TO SAVEPOINT webhook_probe');
        }
        $codes = array_column(($this->query)('SHOW WARNINGS'), 1);
        return array_intersect($codes, [self::INCOMPLETE_ROLLBACK, self::NO_SAVEPOINTS]) !== [];
    }

    /** For a duplicate, which writes nothing. In such a table, another attempt may be about to delete the mark. */
    private function marksArePermanent(): bool
    {
        $name = trim($this->table, '`');
        return $this->isMysql && ($this->query)("SELECT 1
            FROM information_schema.tables JOIN information_schema.engines USING (engine)
            WHERE table_schema = DATABASE() AND table_name = '$name' AND transactions = 'NO'") !== [];
    }

    /** Returns whether the step succeeded. It is for steps that follow a failure, whose error matters more. */
    private static function attempt(callable $step): bool
    {
        try {
            $step();
            return true;
        } catch (\Throwable) {
            return false;
        }
    }
}
// END ApplyOnceForward

// BEGIN ApplyOnceGuard, a generated copy of hookonce's Guard.php
/** @internal Notices the failed statements of the work on one PDO connection, and runs the library's own. */
final class ApplyOnceGuard // phpcs:ignore PSR1.Classes.ClassDeclaration.MultipleClasses
{
    /** MySQL's error after which it has rolled the whole transaction back. */
    private const DEADLOCK = 1213;

    /** True while the work runs. */
    public bool $isActive = false;
    public bool $hasFailed = false;
    public bool $hasDeadlocked = false;
    public int $duplicateKeys = 0;
    /** Checked before the next statement, because the work may first read errorInfo(). */
    private bool $mayHaveRolledBack = false;

    public function __construct(private \PDO $pdo)
    {
    }

    /** Runs one call of the work. */
    public function run(\PDO|\PDOStatement $caller, callable $call): mixed
    {
        if (!$this->isActive) {
            return $call();
        }
        $this->check();
        $result = false;
        try {
            return $result = $call();
        } finally {
            $result === false && $this->noteError($caller->errorInfo());
        }
    }

    /**
     * A duplicate key is no failure: routes catch it to skip existing rows.
     *
     * @param list<mixed> $errorInfo
     */
    private function noteError(array $errorInfo): void
    {
        if (self::isDuplicateKey($errorInfo)) {
            $this->duplicateKeys++;
            $this->mayHaveRolledBack = true;
        } else {
            $this->hasFailed = true;
            $this->hasDeadlocked = $this->hasDeadlocked || ($errorInfo[1] ?? null) === self::DEADLOCK;
        }
    }

    /** For statements that bypass run(). Another exception may wrap theirs. */
    public function noteException(\Throwable $error): void
    {
        for ($cause = $error; $cause !== null; $cause = $cause->getPrevious()) {
            $cause instanceof \PDOException && $this->noteError($cause->errorInfo ?? []);
        }
    }

    /** After a failure, the transaction may be gone, so nothing more is run. */
    public function check(): void
    {
        if ($this->hasFailed) {
            $this->refuse('an earlier statement has failed');
        }
        if ($this->mayHaveRolledBack && $this->sqliteHasRolledBack()) {
            $this->refuse('SQLite has rolled the transaction back');
        }
        $this->mayHaveRolledBack = false;
    }

    public function refuse(string $reason): void
    {
        $this->hasFailed = true;
        throw new \PDOException("hookonce: $reason");
    }

    public function driver(): string
    {
        return $this->pdo->getAttribute(\PDO::ATTR_DRIVER_NAME);
    }

    /**
     * Runs a statement of the library, in the form that Forward::connect() asks for.
     *
     * @return list<list<mixed>>|int
     */
    public function __invoke(string $sql): array|int
    {
        // Preparing SHOW WARNINGS on the server could clear the warnings.
        $attributes = $this->driver() === 'mysql' ? [\PDO::ATTR_EMULATE_PREPARES => true] : [];
        $hasRows = str_starts_with($sql, 'SELECT') || str_starts_with($sql, 'SHOW');
        return $this->strictly(
            fn () => $hasRows ? $this->pdo->query($sql)->fetchAll(\PDO::FETCH_NUM) : $this->pdo->exec($sql),
            $attributes,
        );
    }

    public function begin(): void
    {
        $this->strictly(fn () => $this->pdo->beginTransaction());
    }

    public function commit(): void
    {
        $this->strictly(fn () => $this->pdo->commit());
    }

    /** Does nothing if the transaction has ended. */
    public function rollBack(): void
    {
        if ($this->pdo->inTransaction()) {
            $this->sqliteHasRolledBack(); // Gives PDO a transaction to end.
            $this->strictly(fn () => $this->pdo->rollBack());
        }
    }

    /**
     * Makes errors exceptions during one call, whatever the connection's error mode.
     *
     * @param array<int, mixed> $attributes further attributes for that call
     */
    private function strictly(callable $call, array $attributes = []): mixed
    {
        $before = [];
        foreach ([\PDO::ATTR_ERRMODE => \PDO::ERRMODE_EXCEPTION] + $attributes as $name => $value) {
            $before[$name] = $this->pdo->getAttribute($name);
            $this->pdo->setAttribute($name, $value);
        }
        try {
            return $call();
        } finally {
            foreach ($before as $name => $value) {
                $this->pdo->setAttribute($name, $value);
            }
        }
    }

    /** INSERT OR ROLLBACK ends SQLite's transaction, unnoticed by PDO. BEGIN succeeds only in that case. */
    private function sqliteHasRolledBack(): bool
    {
        [$wasActive, $this->isActive] = [$this->isActive, false];
        try {
            return $this->driver() === 'sqlite' && $this('BEGIN') !== false;
        } catch (\PDOException) {
            return false;
        } finally {
            $this->isActive = $wasActive;
        }
    }

    /** @param list<mixed> $errorInfo */
    private static function isDuplicateKey(array $errorInfo): bool
    {
        [$state, $code, $text] = $errorInfo + [null, null, null];
        // PDO gives every constraint of SQLite the same code.
        return $state === '23505' || $code === 1062 || str_starts_with($text ?? '', 'UNIQUE constraint');
    }
}
// END ApplyOnceGuard

// BEGIN ApplyOnceStatement, a generated copy of hookonce's Statement.php
/** @internal A prepared statement whose failure is noticed even if the work catches it. */
final class ApplyOnceStatement extends \PDOStatement // phpcs:ignore PSR1.Classes.ClassDeclaration.MultipleClasses
{
    private function __construct(private ApplyOnceGuard $guard)
    {
    }

    public function execute(?array $params = null): bool
    {
        return $this->guard->run($this, fn () => parent::execute($params));
    }
}
// END ApplyOnceStatement
