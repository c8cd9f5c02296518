<?php

declare(strict_types=1);

namespace Hookonce;

/** @internal once() with a PDO. */
final class PdoAdapter implements Adapter
{
    private Guard $guard;

    public function __construct(private \PDO $pdo)
    {
    }

    public function begin(Forward $forward): Guard
    {
        // Both classes hide their transaction from inTransaction().
        $isHidden = $this->pdo instanceof Transaction
            || ($this->pdo instanceof OncePDO && $this->pdo->isApplying());
        if ($isHidden || $this->pdo->inTransaction()) {
            throw new \LogicException(self::ALREADY_OPEN);
        }
        $this->guard = Guard::of($this->pdo);
        $forward->connect($this->guard, $this->guard->driver());
        $this->guard->begin();
        return $this->guard;
    }

    public function perform(Forward $forward, callable $work): mixed
    {
        $this->guard->start($forward, revokes: true, onError: fn (array $error) => $this->stopIfLost($error));
        return $work(new Transaction($this->pdo, $this->guard));
    }

    /** @param list<mixed> $errorInfo */
    private function stopIfLost(array $errorInfo): void
    {
        [$state, $code, $text] = $errorInfo + [null, null, null];
        $isLost = match ($this->guard->driver()) {
            'mysql' => in_array($code, ConnectionLost::MYSQL_ERRORS, true),
            'pgsql' => preg_match('/^(08|57P0|HY000)/', $state ?? '') === 1, // HY000: the server has sent no SQLSTATE.
            default => false,
        };
        $isLost && throw new ConnectionLost((string) $text);
    }

    public function commit(): void
    {
        $this->guard->commit();
    }

    public function rollBack(): void
    {
        $this->guard->rollBack();
    }
}
