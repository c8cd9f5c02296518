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
    /** @var ?list<mixed> the error of the last call, if that was query(): setAttribute() has since cleared it */
    private ?array $queryError = null;

    /** @internal */
    public function __construct(private \PDO $pdo, private Guard $guard)
    {
    }

    public function exec(string $statement): int|false
    {
        return $this->guard->intercept($statement) ? 0 : $this->run($statement, fn () => $this->pdo->exec($statement));
    }

    public function query(string $query, ?int $fetchMode = null, mixed ...$fetchModeArgs): \PDOStatement|false
    {
        $sql = $this->guard->intercept($query) ? Guard::NO_ROWS : $query;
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
        $this->pdo->setAttribute(\PDO::ATTR_STATEMENT_CLASS, [Statement::class, [$this->guard]]);
        try {
            return $this->pdo->query($sql, $fetchMode, ...$arguments);
        } finally {
            $this->queryError = $this->pdo->errorCode() === \PDO::ERR_NONE ? null : $this->pdo->errorInfo();
            $this->pdo->setAttribute(\PDO::ATTR_STATEMENT_CLASS, $class);
        }
    }

    public function prepare(string $query, array $options = []): \PDOStatement|false
    {
        $options[\PDO::ATTR_STATEMENT_CLASS] = [Statement::class, [$this->guard]];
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
