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
 * Keep the marks forever, or for twice the forward's idempotency_window if you set one.
 */

// phpcs:disable PSR1.Classes.ClassDeclaration.MultipleClasses -- this file must work alone

declare(strict_types=1);

namespace App\Http\Middleware;

use Closure;
use Dotenv\Dotenv;
use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Contracts\Support\Responsable;
use Illuminate\Database\Connection;
use Illuminate\Database\Events\TransactionCommitted;
use Illuminate\Foundation\Http\Events\RequestHandled;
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
     * @throws LogicException for a second call in one forward's request
     */
    public static function once(
        Request $request,
        Connection $db,
        callable $work,
        #[\SensitiveParameter] ?string $secret = null,
    ): array {
        $forward = self::accept($request, 'function', $secret) ?? ApplyOnceForward::withoutKey();
        self::claim($forward, $request);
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
            self::claim(ApplyOnceForward::withoutKey(), $request);
            return $next($request);
        }
        try {
            $forward = self::accept($request, 'middleware', null);
        } catch (ApplyOnceException $error) {
            return $error->render();
        }
        self::claim($forward, $request);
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

    private static function claim(ApplyOnceForward $forward, Request $request): void
    {
        try {
            $forward->claim($request->server->all(), $request);
        } catch (LogicException $error) {
            ApplyOnceEvents::amendResponse(static function (Response $response): void {
                $library = $response->headers->get('Hookonce-Library');
                if ($library !== null && !str_contains($library, '; second-call')) {
                    $response->headers->set('Hookonce-Library', "$library; second-call");
                }
            });
            throw $error;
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

/** @internal The library's listeners. They cannot be removed, so each dispatcher gets them once. */
final class ApplyOnceEvents
{
    private const AMENDMENTS = 'hookonce.amendments';

    /** @var ?WeakMap<object, true> */
    private static ?WeakMap $dispatchers = null;

    /**
     * Changes the response just before it is sent, because a route may catch the library's exceptions.
     *
     * @param Closure(Response): mixed $change
     */
    public static function amendResponse(Closure $change): void
    {
        self::listen();
        $attributes = app('request')->attributes;
        $attributes->set(self::AMENDMENTS, [...$attributes->get(self::AMENDMENTS, []), $change]);
    }

    public static function listen(): void
    {
        self::$dispatchers ??= new WeakMap();
        $events = app('events');
        if (isset(self::$dispatchers[$events])) {
            return;
        }
        self::$dispatchers[$events] = true;
        $events->listen(RequestHandled::class, static function (RequestHandled $event): void {
            foreach ($event->request->attributes->get(self::AMENDMENTS, []) as $change) {
                $change($event->response);
            }
        });
        $events->listen(TransactionCommitted::class, static function (TransactionCommitted $event): void {
            ApplyOnceTransaction::afterNestedCommit($event->connection);
        });
    }
}

/** @internal The transaction of one request. Its end restores whatever it has changed, as Octane requires. */
final class ApplyOnceTransaction
{
    /** The transaction whose work is running. */
    private static ?self $running = null;
    private static bool $watchesForExit = false;
    private PDO $pdo;
    private ApplyOnceGuard $guard;
    private ApplyOnceJobs $jobs;
    private int $outerLevel;
    private bool $isOpen = false;
    private bool $hasFinished = false;
    /** @var list<callable> the steps that undo watch() */
    private array $restore = [];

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
        if ($this->guard->fault() !== null) {
            throw new RuntimeException("hookonce: rolled back, because {$this->guard->fault()}");
        }
        $this->close();
        $this->hasFinished = true;
        $this->jobs->watchCallbacks();
        $commit = function (): void {
            $this->db->commit();
            $this->db->commit(); // Laravel now queues the jobs, and runs the other callbacks.
        };
        try {
            $headers = $this->forward->finish($commit, fn () => $this->undo());
        } catch (Throwable $error) {
            $headers = $this->forward->confirmationIfMarked() ?: throw $error;
            report($error);
            throw self::failedAfterCommit($headers, $error);
        }
        return $this->jobs->error === null ? $headers : throw self::failedAfterCommit($headers, $this->jobs->error);
    }

    /**
     * A retry would be skipped as a duplicate. A confirmation beside an error opens a review.
     *
     * @param array<string, string> $confirmation
     */
    private static function failedAfterCommit(array $confirmation, Throwable $error): ApplyOnceException
    {
        ApplyOnceEvents::amendResponse(static function (Response $response) use ($confirmation): void {
            $response->headers->add($confirmation);
            $response->setStatusCode(500);
        });
        $line = "Committed, but then failed, so jobs or writes may be missing; see the application's log";
        return new ApplyOnceException(500, $line, $error, $confirmation);
    }

    /** Does nothing after commit() has ended the transaction. */
    public function rollBack(): void
    {
        if ($this->isOpen) {
            $this->close();
            $this->forward->rollBack(fn () => $this->undo());
        } elseif (!$this->hasFinished) {
            $this->forward->unclaim();
        }
    }

    public static function afterNestedCommit(Connection $db): void
    {
        self::$running?->db === $db && self::$running->jobs->keepCommittedCallbacks();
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
        ApplyOnceEvents::listen();
        self::$watchesForExit || register_shutdown_function(static fn () => self::$running?->afterExit());
        [self::$running, self::$watchesForExit] = [$this, true];
        $this->guard->start($this->forward, fn (): int => $this->db->transactionLevel() - $this->outerLevel - 2);
        $this->restore[] = fn () => [self::$running, $this->guard->isActive] = [null, false];
        $this->replacePdo($this->pdo, $guarded = new ApplyOncePdo($this->pdo, $this->guard));
        $this->restore[] = fn () => $this->replacePdo($guarded, $this->pdo);
        // For code that has kept the PDO from before the work.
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

    /** Does nothing after a disconnection. setPdo() would reset the transaction level. */
    private function replacePdo(PDO $old, PDO $new): void
    {
        (fn () => $this->pdo === $old && $this->pdo = $new)->call($this->db);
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
    /** The first error of a callback after the commit. */
    public ?Throwable $error = null;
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
    public function watchCallbacks(): void
    {
        $isolate = fn (callable $callback): Closure => fn () => $this->runCallback($callback);
        foreach ($this->records() as $record) {
            if ($record->getCallbacks() !== [] && $this->forward->hasKey()) {
                $this->forward->flag('deferred-jobs');
                (fn () => $this->callbacks = array_map($isolate, $this->callbacks))->call($record);
            }
        }
    }

    /** The retry will be a duplicate, so one callback's failure must not keep the others from running. */
    private function runCallback(callable $callback): void
    {
        try {
            $callback();
        } catch (Throwable $error) {
            $this->error ??= $error;
            $this->forward->flag('failed-after-commit');
            report($error);
        }
    }

    /** When a nested transaction rolls back, Laravel 8 also drops the callbacks of those that committed before it. */
    public function keepCommittedCallbacks(): void
    {
        if (!method_exists(app('db.transactions'), 'getPendingTransactions')) {
            foreach ($this->records() as $record) {
                $record->level = min($record->level, $this->db->transactionLevel());
            }
        }
    }

    /** @return array<\Illuminate\Database\DatabaseTransactionRecord> the connection's transactions */
    private function records(): array
    {
        $manager = app('db.transactions');
        $records = method_exists($manager, 'getPendingTransactions') // Later versions keep released savepoints apart.
            ? [...$manager->getPendingTransactions(), ...$manager->getCommittedTransactions()]
            : [...$manager->getTransactions()];
        return array_filter($records, fn (object $record): bool => $record->connection === $this->db->getName());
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
    public const VERSION = '1.3.0';
    private const TOLERANCE_SECONDS = 300;
    /** MySQL's warning that a rollback has left some changes in place. */
    private const INCOMPLETE_ROLLBACK = 1196;
    /** MariaDB's error for a savepoint in a transaction that has used an Aria table. */
    private const NO_SAVEPOINTS = 1178;
    /** MySQL's error for a statement that the user has no privilege for. */
    private const DENIED = 1142;
    /** PostgreSQL evaluates a held cursor at the commit, so any commit fails while this one is open. */
    private const FORBID_COMMIT = 'DECLARE hookonce CURSOR WITH HOLD FOR '
        . "SELECT current_setting('hookonce: the work must not commit')";
    /** How many requests' calls a long-running process remembers. */
    private const REMEMBERED_CALLS = 256;

    /** @var callable(string): (list<list<mixed>>|int) */
    private $query;
    private bool $isMysql;
    private string $table;
    /** Whether a cursor guards the work. Otherwise a savepoint and, with a key, an unfinished row do. */
    private bool $usesCursor;
    /** True once the work may start: the mark is new, and the cursor or the savepoint is set. */
    private bool $hasWork = false;
    /** What claim() has recorded. It outlives this object, and so must not refer to the connection. */
    private ?\stdClass $call = null;

    /** @param list<string> $library the elements of Hookonce-Library */
    private function __construct(
        private ?string $key,
        private bool $isTrial,
        private array $library,
        private ?string $signature = null,
    ) {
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
        return new self($key, $header('Hookonce-Trial') === 'rollback', $library, $header('Hookonce-Signature'));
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
     * Records the request's one call. A second would take the first one's mark for a duplicate, and skip its work.
     * The arguments matter only on the command line, where one process may serve many requests.
     *
     * @param array<string, mixed> $server the request's server variables
     * @param ?object $object an object that belongs to this request alone
     * @throws \LogicException for a second call with a key. Without a key, it logs a warning.
     */
    public function claim(array $server = [], ?object $object = null): void
    {
        $request = $this->identify($server, $object);
        $calls = &$GLOBALS['hookonce_calls']; // Every copy of this class must see it.
        foreach ($calls ?? [] as $first) {
            if ($request !== null && $first->request === $request) {
                $this->refuseSecondCall($first);
                return;
            }
        }
        $this->call = (object) ['request' => $request, 'isRepeated' => false];
        $calls = array_slice([...$calls ?? [], $this->call], -self::REMEMBERED_CALLS);
    }

    /** After an attempt that has committed nothing, the request may call again. */
    public function unclaim(): void
    {
        if ($this->call !== null) {
            $this->call->request = null;
        }
    }

    /**
     * @param array<string, mixed> $server
     * @return ?list<mixed> null if nothing tells this request from the next
     */
    private function identify(array $server, ?object $object): ?array
    {
        $processTime = $_SERVER['REQUEST_TIME_FLOAT'] ?? null;
        $time = PHP_SAPI === 'cli' ? $server['REQUEST_TIME_FLOAT'] ?? null : $processTime;
        if ($object !== null && ($time === null || (PHP_SAPI === 'cli' && $time === $processTime))) {
            return [$this->key, \WeakReference::create($object)];
        }
        return ($time ?? $this->signature) === null ? null : [$this->key, $time, $this->signature];
    }

    private function refuseSecondCall(\stdClass $first): void
    {
        $advice = 'Do all the work of a request in one call';
        if ($this->key === null) {
            error_log("hookonce: a second call in one request will fail for a forward. $advice");
            return;
        }
        $first->isRepeated = true;
        // The route may catch the exception, and send the headers that the first call has returned.
        headers_sent() || header_register_callback(static function (): void {
            foreach (preg_grep('/^Hookonce-Library:(?!.*; second-call)/i', headers_list()) as $header) {
                header("$header; second-call");
            }
        });
        error_log($message = "hookonce: a second call in one request would be skipped as a duplicate. $advice");
        throw new \LogicException($message);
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
        $this->usesCursor = $driver === 'pgsql' && $this->key !== null;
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
        if ($this->key !== null) {
            $isNew = $this->insert($this->key);
            if ($isNew ? $this->hasPermanentWrites() : $this->marksArePermanent()) {
                $isNew && ($this->query)("DELETE FROM $this->table WHERE id = '$this->key'");
                throw new \RuntimeException("hookonce: the table $this->table cannot roll back; convert it to InnoDB");
            }
            if (!$isNew) {
                return false;
            }
            // Work that commits the mark early commits this row too, which withholds the confirmation.
            $this->usesCursor || $this->insert($this->idEndingIn('-unfinished'));
        }
        ($this->query)($this->usesCursor ? self::FORBID_COMMIT : 'SAVEPOINT webhook');
        return $this->hasWork = true;
    }

    /** Returns whether the id is new. accept() has checked that the key is only hex digits. */
    private function insert(string $id): bool
    {
        return 1 === ($this->query)($this->isMysql
            ? "INSERT IGNORE INTO $this->table (id) VALUES ('$id')"
            : "INSERT INTO $this->table (id) VALUES ('$id') ON CONFLICT (id) DO NOTHING");
    }

    private function idEndingIn(string $suffix): string
    {
        return substr($this->key, 0, -strlen($suffix)) . $suffix;
    }

    /**
     * Ends the transaction of successful work or of a duplicate, and returns the response's headers.
     * If it throws, it has ended the transaction too, and confirmationIfMarked() tells whether that was committed.
     *
     * @return array<string, string>
     */
    public function finish(callable $commit, callable $rollBack): array
    {
        try {
            $this->hasWork && $this->endWork();
            if ($this->isTrial && $this->hasWork) {
                $rollBack();
                return ['Hookonce-Trial' => 'rolled-back', 'Hookonce-Library' => $this->library()];
            }
            $this->commit($commit);
        } catch (\Throwable $error) {
            self::attempt($rollBack);
            $this->confirmationIfMarked() === [] && $this->unclaim();
            throw $error;
        }
        return $this->key === null ? [] : $this->confirmation();
    }

    /** The cursor or the savepoint is usable only if the transaction has neither ended nor been aborted. */
    private function endWork(): void
    {
        $error = null;
        try {
            $this->reportPermanentWrites();
            ($this->query)($this->usesCursor ? 'CLOSE hookonce' : 'RELEASE SAVEPOINT webhook');
        } catch (\Throwable $error) {
            // Thrown below, once it is known whether the work has committed.
        }
        $isFinished = $this->key !== null && !$this->usesCursor && !$this->isTrial && $this->finishRow();
        if ($error !== null) {
            // Work that has committed early, as TRUNCATE does in MySQL, is now complete. The retry is a duplicate.
            $isFinished && self::attempt(fn () => ($this->query)('COMMIT'));
            $reason = 'the transaction has ended early, or the work has caught a database error';
            throw new \RuntimeException("hookonce: $reason", 0, $error);
        }
    }

    /** Returns whether the unfinished row was there. A user who may not delete it adds a finished row instead. */
    private function finishRow(): bool
    {
        $row = "FROM $this->table WHERE id = '{$this->idEndingIn('-unfinished')}'";
        try {
            return ($this->query)("DELETE $row") === 1;
        } catch (\Throwable $error) {
            $isDenied = $this->isMysql && in_array(self::DENIED, array_column(($this->query)('SHOW WARNINGS'), 1));
            $isDenied || throw $error;
        }
        $id = $this->idEndingIn('-finished');
        return ($this->query)("INSERT IGNORE INTO $this->table (id, created_at) SELECT '$id', created_at $row") === 1;
    }

    /** A framework's commit also runs callbacks. If it throws although the mark exists, one of those has failed. */
    private function commit(callable $commit): void
    {
        try {
            $commit();
        } catch (\Throwable $error) {
            $this->hasWork && $this->flag('failed-after-commit');
            throw $error;
        }
    }

    /** Ends the transaction of failed work, so that the retry runs the work again. It never throws. */
    public function rollBack(callable $rollBack): void
    {
        $this->hasWork && self::attempt(fn () => $this->reportPermanentWrites());
        $this->hasWork = false;
        self::attempt($rollBack);
        $this->unclaim();
    }

    /** After the transaction has ended under the work: whether by a commit, rather than by a rollback. */
    public function hasCommittedEarly(): bool
    {
        return $this->key !== null && !$this->usesCursor && $this->readMark()['isUnfinished'];
    }

    /**
     * Reads the mark back, and throws unless its work is complete. Beside an error status, the headers open a review.
     *
     * @return array<string, string>
     */
    private function confirmation(): array
    {
        $mark = $this->readMark();
        if (!$mark['exists']) {
            throw new \RuntimeException('hookonce: the mark is missing after the commit');
        }
        if ($mark['isUnfinished']) {
            $delete = "DELETE FROM $this->table WHERE id";
            throw new \RuntimeException("hookonce: an attempt has committed part of this event's work and has not "
                . "finished. Check its rows. To run the work again: $delete LIKE '" . substr($this->key, 0, 53) . "%'. "
                . "To accept the rows as they are: $delete = '{$this->idEndingIn('-unfinished')}'");
        }
        return ['Hookonce-Applied' => $this->key, 'Hookonce-Library' => $this->library()];
    }

    /**
     * After finish() has thrown: the confirmation if the work is committed all the same, and otherwise nothing.
     *
     * @return array<string, string>
     */
    public function confirmationIfMarked(): array
    {
        try {
            return $this->key === null ? [] : $this->confirmation();
        } catch (\Throwable) {
            return [];
        }
    }

    /** Adds a flag to Hookonce-Library. */
    public function flag(string $flag): void
    {
        $this->hasFlag($flag) || $this->library[] = $flag;
    }

    public function hasFlag(string $flag): bool
    {
        return in_array($flag, $this->library, true);
    }

    public function hasKey(): bool
    {
        return $this->key !== null;
    }

    private function library(): string
    {
        $this->call?->isRepeated && $this->flag('second-call');
        return implode('; ', $this->library);
    }

    /** @return array{exists: bool, isUnfinished: bool} */
    private function readMark(): array
    {
        $ids = [$this->key, $this->idEndingIn('-unfinished'), $this->idEndingIn('-finished')];
        $rows = ($this->query)("SELECT id FROM $this->table WHERE id IN ('" . implode("', '", $ids) . "')");
        [$exists, $hasBegun, $hasFinished] = array_map(fn (string $id): bool => in_array([$id], $rows, true), $ids);
        return ['exists' => $exists, 'isUnfinished' => $hasBegun && !$hasFinished];
    }

    private function reportPermanentWrites(): void
    {
        if (!$this->hasFlag('no-rollback') && $this->hasPermanentWrites()) {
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
/**
 * @internal Watches the work's statements on one PDO connection, and runs the library's own. It notices those that
 * fail, and turns the work's own transaction into a savepoint.
 */
final class ApplyOnceGuard // phpcs:ignore PSR1.Classes.ClassDeclaration.MultipleClasses
{
    /** Supplies the empty result of a statement that intercept() has taken. */
    public const NO_ROWS = 'SELECT 1 LIMIT 0';
    private const COMMENTS = '(?:\s|/\*(?!!).*?\*/|--[^\n]*)*+';
    /** A statement that is wholly BEGIN, COMMIT or ROLLBACK. The groups are its verb and its options. */
    private const CONTROL = '~^' . self::COMMENTS . '(BEGIN|START(?=\s+TRANSACTION)|COMMIT|END|ROLLBACK|ABORT)\b'
        . '(?:\s+(?:DEFERRED|IMMEDIATE|EXCLUSIVE)\b)?+(?:\s+(?:WORK|TRANSACTION)\b)?+(?!\s+TO\b)\s*+([\w\s,]*+)'
        . '(?:' . self::COMMENTS . ';)*+' . self::COMMENTS . '$~isD';

    /** True while the work runs. */
    public bool $isActive = false;
    /** Whether the work has a transaction of its own. */
    public bool $isNested = false;
    /** Why the attempt must roll back. */
    private ?string $failure = null;
    /** Checked before the next statement, because the work may first read errorInfo(). */
    private bool $mayHaveEnded = false;
    private bool $hasCommittedEarly = false;
    private ApplyOnceForward $forward;
    private ?\Closure $depth = null;

    /**
     * @param bool $endsWithWork for a handle that only the work gets, as opposed to the application's connection
     * @param bool $isLenient for an unchanged script, whose stray BEGIN or ROLLBACK does what it does in autocommit
     */
    public function __construct(private \PDO $pdo, private bool $endsWithWork = false, private bool $isLenient = false)
    {
    }

    /** @param ?\Closure(): int $depth returns how many transactions the work has open in its framework */
    public function start(ApplyOnceForward $forward, ?\Closure $depth = null): void
    {
        [$this->forward, $this->depth, $this->isActive] = [$forward, $depth, true];
        [$this->failure, $this->isNested, $this->hasCommittedEarly] = [null, false, false];
    }

    /** Returns why the work that has returned must roll back, or null. */
    public function fault(): ?string
    {
        $isOpen = $this->isNested || $this->depth() !== 0;
        return $this->failure ?? ($isOpen ? "the work has left a transaction open, or ended the library's" : null);
    }

    /** Runs one call of the work. Without a caller, only an exception shows a failure. */
    public function run(string $sql, callable $call, \PDO|\PDOStatement|null $caller = null): mixed
    {
        if (!$this->isWatching()) {
            return $call();
        }
        $this->check();
        $this->mayHaveEnded = preg_match('/;\s*\S/', $sql) === 1; // A script can hide COMMIT or ROLLBACK.
        $result = false;
        try {
            return $result = $call();
        } catch (\Throwable $error) {
            for ($cause = $caller ? null : $error; $cause !== null; $cause = $cause->getPrevious()) {
                $cause instanceof \PDOException && $this->noteError($cause->errorInfo ?? []);
            }
            throw $error;
        } finally {
            $caller && $result === false && $this->noteError($caller->errorInfo());
        }
    }

    /** Returns true if the statement must not be sent: a BEGIN, COMMIT or ROLLBACK, which is carried out here. */
    public function intercept(string $sql): bool
    {
        if (!$this->isWatching()) {
            return false;
        }
        if ($this->failure !== null && preg_match('/^\s*(ROLLBACK|ABORT)\b/i', $sql)) {
            $this->isNested = false;
            return true; // Everything will be rolled back, and an exception would hide the first error.
        }
        if (!preg_match(self::CONTROL, $sql, $words)) {
            return false;
        }
        $verb = strtoupper($words[1]);
        $isBegin = $verb === 'BEGIN' || $verb === 'START';
        $this->check();
        if (($words[2] !== '' && !($isBegin && $this->isLenient)) || $this->depth() > 0) {
            $this->refuse("$verb with options, or inside another transaction, cannot become a savepoint");
        }
        $isBegin ? $this->beginNested() : $this->endNested(isCommit: $verb === 'COMMIT' || $verb === 'END');
        return true;
    }

    private function beginNested(): void
    {
        if ($this->isNested && !$this->isLenient) {
            $this->refuse('the work has begun a transaction already');
        }
        if ($this->isNested && $this->driver() === 'mysql') { // There, a second BEGIN commits the first.
            $this->endNested(isCommit: true);
        }
        $this->isNested || $this->send('SAVEPOINT hookonce_work');
        $this->isNested = true;
    }

    private function endNested(bool $isCommit): void
    {
        if ($this->isNested) {
            $this->isNested = false;
            $isCommit || $this->send('ROLLBACK TO SAVEPOINT hookonce_work');
            $this->send('RELEASE SAVEPOINT hookonce_work');
        } elseif (!$isCommit && !$this->isLenient) {
            $this->refuseToEnd();
        }
    }

    private function send(string $sql): void
    {
        $this->run($sql, fn () => $this($sql));
    }

    private function isWatching(): bool
    {
        if (!$this->isActive && $this->endsWithWork) {
            throw new \LogicException('hookonce: the transaction has ended, because the work has returned');
        }
        return $this->isActive;
    }

    private function depth(): int
    {
        return $this->depth ? ($this->depth)() : 0;
    }

    /**
     * A duplicate key is no failure: routes catch it to skip existing rows.
     *
     * @param list<mixed> $errorInfo
     */
    private function noteError(array $errorInfo): void
    {
        if (self::isDuplicateKey($errorInfo)) {
            $this->mayHaveEnded = true;
        } else {
            $this->fail('the work has caught a database error');
        }
    }

    /**
     * After a failure or a rollback, a statement would run in autocommit, so nothing more is run.
     * After an early commit, which cannot be undone, the work may complete.
     */
    private function check(): void
    {
        if ($this->failure !== null) {
            $this->refuse("no statement can run, because $this->failure");
        }
        $this->depth() < 0 && $this->refuseToEnd();
        if ($this->hasCommittedEarly) {
            return;
        }
        $isProbing = $this->mayHaveEnded && $this->sqliteHasEnded();
        $this->mayHaveEnded = false;
        if ($isProbing || !$this->unwatched(fn () => $this->pdo->inTransaction())) {
            $this->failure = 'the transaction has ended early'; // It stays if the next line throws.
            $this->forward->hasCommittedEarly() || $this->refuse($this->failure);
            $isProbing && $this('COMMIT');
            [$this->failure, $this->hasCommittedEarly] = [null, true];
        }
    }

    /** Makes the attempt roll back, whatever the work catches. */
    public function fail(string $reason): void
    {
        $this->failure ??= $reason;
    }

    public function refuse(string $reason): void
    {
        $this->fail($reason);
        throw new \PDOException("hookonce: $reason");
    }

    public function refuseToEnd(): void
    {
        $this->refuse('the work must not end the transaction: return to commit, throw to roll back');
    }

    public function driver(): string
    {
        return $this->pdo->getAttribute(\PDO::ATTR_DRIVER_NAME);
    }

    /**
     * Runs a statement of the library, in the form that ApplyOnceForward::connect() asks for.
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
            $this->sqliteHasEnded(); // Gives PDO a transaction to end.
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
            return $this->unwatched($call);
        } finally {
            foreach ($before as $name => $value) {
                $this->pdo->setAttribute($name, $value);
            }
        }
    }

    /** The connection itself may report its calls to this object. */
    private function unwatched(callable $call): mixed
    {
        [$wasActive, $this->isActive] = [$this->isActive, false];
        try {
            return $call();
        } finally {
            $this->isActive = $wasActive;
        }
    }

    /** INSERT OR ROLLBACK or a script ends SQLite's transaction, unnoticed by PDO. BEGIN succeeds only in that case. */
    private function sqliteHasEnded(): bool
    {
        try {
            return $this->driver() === 'sqlite' && $this('BEGIN') !== false;
        } catch (\PDOException) {
            return false;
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
        return $this->guard->intercept($this->queryString)
            || $this->guard->run($this->queryString, fn () => parent::execute($params), $this);
    }
}
// END ApplyOnceStatement

// BEGIN ApplyOncePdo, a generated copy of hookonce's Transaction.php
/**
 * What once() passes to the work. It hands every call on to the application's connection, and
 * notices those that fail. It extends PDO only so that functions that ask for a PDO accept it.
 * A transaction that the work begins on it becomes a savepoint.
 */
final class ApplyOncePdo extends \PDO // phpcs:ignore PSR1.Classes.ClassDeclaration.MultipleClasses
{
    /** @var ?list<mixed> the error of the last call, if that was query(): setAttribute() has since cleared it */
    private ?array $queryError = null;

    /** @internal */
    public function __construct(private \PDO $pdo, private ApplyOnceGuard $guard)
    {
    }

    public function exec(string $statement): int|false
    {
        return $this->guard->intercept($statement) ? 0 : $this->run($statement, fn () => $this->pdo->exec($statement));
    }

    public function query(string $query, ?int $fetchMode = null, mixed ...$fetchModeArgs): \PDOStatement|false
    {
        $sql = $this->guard->intercept($query) ? ApplyOnceGuard::NO_ROWS : $query;
        return $this->run($sql, fn () => $this->queryGuarded($sql, $fetchMode, $fetchModeArgs));
    }

    /**
     * The result can be executed again, so it gets the guarded class where PDO allows that.
     *
     * @param array<mixed> $arguments
     */
    private function queryGuarded(string $sql, ?int $fetchMode, array $arguments): \PDOStatement|false
    {
        $class = $this->pdo->getAttribute(\PDO::ATTR_STATEMENT_CLASS);
        if ($class !== [\PDOStatement::class] || $this->pdo->getAttribute(\PDO::ATTR_PERSISTENT)) {
            return $this->pdo->query($sql, $fetchMode, ...$arguments);
        }
        $this->pdo->setAttribute(\PDO::ATTR_STATEMENT_CLASS, [ApplyOnceStatement::class, [$this->guard]]);
        try {
            return $this->pdo->query($sql, $fetchMode, ...$arguments);
        } finally {
            $this->queryError = $this->pdo->errorCode() === \PDO::ERR_NONE ? null : $this->pdo->errorInfo();
            $this->pdo->setAttribute(\PDO::ATTR_STATEMENT_CLASS, $class);
        }
    }

    public function prepare(string $query, array $options = []): \PDOStatement|false
    {
        $options[\PDO::ATTR_STATEMENT_CLASS] = [ApplyOnceStatement::class, [$this->guard]];
        return $this->run('', fn () => $this->pdo->prepare($query, $options));
    }

    public function beginTransaction(): bool
    {
        return $this->guard->intercept('BEGIN') || $this->pdo->beginTransaction();
    }

    public function commit(): bool
    {
        $this->guard->isActive && !$this->guard->isNested && $this->guard->refuseToEnd(); // PDO would throw too.
        return $this->guard->intercept('COMMIT') || $this->pdo->commit();
    }

    public function rollBack(): bool
    {
        return $this->guard->intercept('ROLLBACK') || $this->pdo->rollBack();
    }

    /** Whether the work has a transaction of its own. */
    public function inTransaction(): bool
    {
        return $this->guard->isActive ? $this->guard->isNested : $this->pdo->inTransaction();
    }

    public function lastInsertId(?string $name = null): string|false
    {
        return $this->pdo->lastInsertId($name);
    }

    public function quote(string $string, int $type = \PDO::PARAM_STR): string|false
    {
        return $this->pdo->quote($string, $type);
    }

    public function errorCode(): ?string
    {
        return $this->queryError[0] ?? $this->pdo->errorCode();
    }

    public function errorInfo(): array
    {
        return $this->queryError ?? $this->pdo->errorInfo();
    }

    public function getAttribute(int $attribute): mixed
    {
        return $this->pdo->getAttribute($attribute);
    }

    public function setAttribute(int $attribute, mixed $value): bool
    {
        return $this->pdo->setAttribute($attribute, $value);
    }

    /**
     * The methods of a driver or of the application's subclass. Their statements bypass this object, and false
     * may be an ordinary result, so only a PDOException shows a failure.
     *
     * @param array<mixed> $arguments
     */
    public function __call(string $name, array $arguments): mixed
    {
        return $this->guard->run('', fn () => $this->pdo->$name(...$arguments));
    }

    private function run(string $sql, callable $call): mixed
    {
        $this->queryError = null;
        return $this->guard->run($sql, $call, $this);
    }
}
// END ApplyOncePdo
