<?php

// The Laravel library carries a copy of this class, which tests/tools/embed_forward.py writes.

declare(strict_types=1);

namespace Hookonce;

/** @internal Notices the failed statements of the work on one PDO connection, and runs the library's own. */
final class Guard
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
