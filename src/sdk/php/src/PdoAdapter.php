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
        $this->guard->start($forward, revokes: true);
        return $work(new Transaction($this->pdo, $this->guard));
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
