<?php

declare(strict_types=1);

namespace Hookonce;

/**
 * @internal Watches the work's statements on one PDO connection, and runs the library's own. It notices those that
 * fail, and turns the work's own transaction into a savepoint.
 */
final class Guard
{
    /** Supplies the empty result of a statement that intercept() has taken. */
    public const NO_ROWS = 'SELECT 1 LIMIT 0';
    private const CAUGHT_ERROR = 'the work has caught a database error';
    /** A statement's error codes before its execution, after a success, and for a method that the driver lacks. */
    private const NO_FAILURE = [null, '00000', 'IM001'];
    private const COMMENTS = '(?:\s|/\*.*?\*/|--[^\n]*)*+';
    /** A statement that is wholly BEGIN, COMMIT or ROLLBACK. The groups are its verb and its options. */
    private const CONTROL = '~^' . self::COMMENTS . '(BEGIN|START(?=\s+TRANSACTION)|COMMIT|END|ROLLBACK|ABORT)\b'
        . '(?:\s+(?:DEFERRED|IMMEDIATE|EXCLUSIVE)\b)?+(?:\s+(?:WORK|TRANSACTION)\b)?+' . self::COMMENTS
        . '(?!TO\b)([\w\s,]*+)(?:' . self::COMMENTS . ';)*+' . self::COMMENTS . '$~isD';

    /** True while the work runs. */
    public bool $isActive = false;
    /** Whether the work has a transaction of its own. */
    public bool $isNested = false;
    /** Why the attempt must roll back. */
    private ?string $failure = null;
    /** Checked before the next statement, because the work may first read errorInfo(). */
    private bool $mayHaveEnded = false;
    private bool $hasCommittedEarly = false;
    private Forward $forward;
    private ?\Closure $depth = null;
    private ?\Closure $onError = null;
    /** @var \WeakMap<\PDOStatement, bool> whether the work's last execution of each statement has succeeded */
    private \WeakMap $results;
    /** Whether calls outside the work are refused: what has outlived failed work would write without its mark. */
    private bool $isRevoked = false;
    /** @var ?\WeakMap<\PDO, \WeakReference<self>> */
    private static ?\WeakMap $guards = null;

    /** @param bool $isLenient for an unchanged script, whose stray BEGIN or ROLLBACK does what it does in autocommit */
    public function __construct(private \PDO $pdo, private bool $isLenient = false)
    {
        $this->results = new \WeakMap();
    }

    /** For a connection's next transaction. A statement that earlier work has kept still reports to this guard. */
    public static function of(\PDO $pdo): self
    {
        self::$guards ??= new \WeakMap();
        $guard = (self::$guards[$pdo] ?? null)?->get();
        $guard = $guard === null || $guard->isActive ? new self($pdo) : $guard;
        self::$guards[$pdo] = \WeakReference::create($guard);
        [$guard->failure, $guard->isNested, $guard->depth] = [null, false, null];
        return $guard;
    }

    /**
     * @param ?\Closure(): int $depth returns how many transactions the work has open in its framework
     * @param bool $revokes for a handle that only the work gets, as opposed to the application's connection
     * @param ?\Closure(list<mixed>): void $onError gets the errorInfo of a call that fails the attempt
     */
    public function start(
        Forward $forward,
        ?\Closure $depth = null,
        bool $revokes = false,
        ?\Closure $onError = null,
    ): void {
        [$this->onError, $this->results] = [$onError, new \WeakMap()];
        [$this->forward, $this->depth, $this->isActive, $this->isRevoked] = [$forward, $depth, true, $revokes];
        [$this->failure, $this->isNested, $this->hasCommittedEarly] = [null, false, false];
    }

    /** Returns why the work that has returned must roll back, or null. */
    public function fault(): ?string
    {
        $this->inspectResults();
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
            $statement = $result instanceof \PDOStatement ? $result : $caller;
            $statement instanceof \PDOStatement && $this->results[$statement] = $result !== false;
            $caller && $result === false && $this->noteError($caller->errorInfo());
        }
    }

    /** An unbuffered result, and any result of SQLite, can still fail while its rows are fetched. */
    public function inspect(\PDOStatement $statement): void
    {
        if (($this->results[$statement] ?? false) && !in_array($statement->errorCode(), self::NO_FAILURE, true)) {
            self::isDuplicateKey($statement->errorInfo()) || $this->fail(self::CAUGHT_ERROR);
        }
    }

    private function inspectResults(): void
    {
        foreach ($this->results as $statement => $hasSucceeded) {
            $this->inspect($statement);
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
        if (!$this->isActive && $this->isRevoked) {
            throw new \LogicException('hookonce: the transaction has ended without a commit');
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
            $this->fail(self::CAUGHT_ERROR);
            $this->onError?->__invoke($errorInfo);
        }
    }

    /**
     * After a failure or a rollback, a statement would run in autocommit, so nothing more is run.
     * After an early commit, which cannot be undone, the work may complete.
     */
    private function check(): void
    {
        $this->inspectResults();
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
        $this->forward->flag('own-transaction');
        $this->refuse('the work must not end the transaction: return to commit, throw to roll back');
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
        // Preparing on the server costs round trips, and could clear MySQL's warnings.
        $attributes = in_array($this->driver(), ['mysql', 'pgsql'], true) ? [\PDO::ATTR_EMULATE_PREPARES => true] : [];
        $hasRows = preg_match('/^(SELECT|SHOW)| RETURNING /', $sql);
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
        [$wasRevoked, $this->isRevoked] = [$this->isRevoked, false]; // A subclass's commit() may run callbacks.
        try {
            $this->strictly(fn () => $this->pdo->commit());
        } catch (\Throwable $error) {
            $this->isRevoked = $wasRevoked;
            throw $error;
        }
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
