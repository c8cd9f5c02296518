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
use Illuminate\Bus\DebounceLock;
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
        // After config:cache, Laravel no longer loads .env, so the secret would seem to be missing.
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
        ApplyOnceForward::requireProperties(Connection::class, 'pdo');
        ApplyOnceForward::requireProperties(Queue::class, 'dispatchAfterCommit', 'createPayloadCallbacks');
        $this->db->selectFromWriteConnection('SELECT 1'); // Replaces a connection that was lost while it was idle.
        $this->pdo = $this->db->getPdo();
        $this->guard = ApplyOnceGuard::of($this->pdo);
        $this->jobs = new ApplyOnceJobs($this->forward, $this->db);
        $table = $this->db->getQueryGrammar()->wrapTable('webhook_marks');
        $keepsLevel = !$this->isMiddleware && $this->db->getConfig('isolation_level') !== null;
        $this->forward->connect($this->guard, $this->guard->driver(), $table, $keepsLevel);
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
        ApplyOnceForward::adoptStatusHeader();
        $isSuccess = intdiv((int) http_response_code(), 100) === 2;
        [$headers, $isApplied] = [[], false];
        try {
            if ($isSuccess && !ApplyOnceForward::hasCrashed() && $this->isMiddleware) {
                [$headers, $isApplied] = [$this->commit(), true];
            }
        } catch (ApplyOnceException $error) {
            $headers = $error->getHeaders();
        } catch (Throwable $error) {
            report($error);
        }
        $this->isOpen && error_log('hookonce: rolled back, because the script ended inside the transaction');
        $this->forward->noteExit();
        $this->rollBack();
        if ($isSuccess && !headers_sent()) {
            array_walk($headers, fn (string $value, string $name) => header("$name: $value"));
            $isApplied || header('HTTP/1.1 500 Internal Server Error');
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
    /** @var list<object> the work's jobs, including those that wrap a listener */
    private array $dispatched = [];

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
        if (is_object($job)) {
            $this->dispatched[] = $job;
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

    /**
     * After a rollback, the locks of a job that was never queued remain. A unique job's would make the retry skip that
     * job, and a debounced job's would cancel the one before it. Laravel decides which jobs are unique.
     */
    public function releaseLocks(): void
    {
        while ($job = array_pop($this->dispatched)) {
            rescue(fn () => (fn () => $this->ensureUniqueJobLockIsReleased($job))->call(app(CallQueuedHandler::class)));
            if (!empty($job->debounceOwner)) {
                rescue(fn () => app(DebounceLock::class)->release($job, $job->debounceOwner));
            }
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

// make sdk appends the classes that hookonce's PHP libraries share.
