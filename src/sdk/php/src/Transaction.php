<?php

declare(strict_types=1);

namespace Hookonce;

/**
 * What once() passes to the work. It hands every call on to the application's connection, and
 * notices those that fail. It extends PDO only so that functions that ask for a PDO accept it.
 * A transaction that the work begins on it becomes a savepoint.
 */
final class Transaction extends \PDO
{
    private bool $isNested = false;

    /** @internal */
    public function __construct(private \PDO $pdo, private Guard $guard)
    {
    }

    public function exec(string $statement): int|false
    {
        return $this->run(fn () => $this->pdo->exec($statement));
    }

    public function query(string $query, ?int $fetchMode = null, mixed ...$fetchModeArgs): \PDOStatement|false
    {
        return $this->run(fn () => $this->pdo->query($query, $fetchMode, ...$fetchModeArgs));
    }

    public function prepare(string $query, array $options = []): \PDOStatement|false
    {
        $options[\PDO::ATTR_STATEMENT_CLASS] = [Statement::class, [$this->guard]];
        return $this->run(fn () => $this->pdo->prepare($query, $options));
    }

    public function beginTransaction(): bool
    {
        $this->isNested && $this->guard->refuse('the work has begun a transaction already');
        return $this->isNested = $this->exec('SAVEPOINT work') !== false;
    }

    public function commit(): bool
    {
        $this->endNested();
        return $this->exec('RELEASE SAVEPOINT work') !== false;
    }

    public function rollBack(): bool
    {
        $this->endNested();
        // After a failure, once() rolls back everything.
        return $this->guard->hasFailed || $this->exec('ROLLBACK TO SAVEPOINT work') !== false;
    }

    /** Whether the work has a transaction of its own. */
    public function inTransaction(): bool
    {
        return $this->isNested;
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
        return $this->pdo->errorCode();
    }

    public function errorInfo(): array
    {
        return $this->pdo->errorInfo();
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
        $this->requireActive();
        $this->guard->check();
        try {
            return $this->pdo->$name(...$arguments);
        } catch (\Throwable $error) {
            $this->guard->noteException($error);
            throw $error;
        }
    }

    private function run(callable $call): mixed
    {
        $this->requireActive();
        return $this->guard->run($this->pdo, $call);
    }

    private function requireActive(): void
    {
        if (!$this->guard->isActive) {
            throw new \LogicException('hookonce: the transaction has ended, because the work has returned');
        }
    }

    private function endNested(): void
    {
        $this->isNested || $this->guard->refuse('once() ends the transaction: return to commit, throw to roll back');
        $this->isNested = false;
    }
}
