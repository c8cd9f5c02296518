<?php

declare(strict_types=1);

namespace Hookonce;

/** @internal A prepared statement whose failure is noticed even if the work catches it. */
final class Statement extends \PDOStatement
{
    private function __construct(private Guard $guard)
    {
    }

    public function __destruct()
    {
        isset($this->guard) && $this->guard->inspect($this); // PDO does not construct a statement that has failed.
    }

    public function execute(?array $params = null): bool
    {
        return $this->guard->intercept($this->queryString)
            || $this->guard->run($this->queryString, fn () => parent::execute($params), $this);
    }
}
