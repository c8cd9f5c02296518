<?php

declare(strict_types=1);

namespace Hookonce;

/** @internal The transaction of one call of once(), on one kind of database object. */
interface Adapter
{
    public const ALREADY_OPEN = 'hookonce: once() needs its own transaction, but one is already open';

    /** Connects the forward, and then begins. Returns the guard of the transaction's connection. */
    public function begin(Forward $forward): Guard|MysqliGuard;

    /** Starts the guard, calls the work with its handle, and returns its result. */
    public function perform(Forward $forward, callable $work): mixed;

    public function commit(): void;

    /** It may be called after the transaction has ended, also in the middle of the work. */
    public function rollBack(): void;
}
