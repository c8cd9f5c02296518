<?php

declare(strict_types=1);

namespace Hookonce;

use Doctrine\DBAL\Connection;
use Doctrine\DBAL\Connections\PrimaryReadReplicaConnection;
use Doctrine\DBAL\Driver;

/**
 * @internal once() with a connection of Doctrine DBAL 3.3 or later. Repositories share that object, so the work gets no
 * other. While the work runs, the connection has one more driver middleware, which reports to the guard.
 *
 * The middlewares are anonymous classes, because once.php must also load without Doctrine.
 */
final class DbalAdapter implements Adapter
{
    private Guard $guard;
    private \PDO $pdo;

    /** @param ?\Closure(string): void $beforeStatement gets each statement of the work */
    public function __construct(private Connection $db, private ?\Closure $beforeStatement = null)
    {
    }

    public function begin(Forward $forward): Guard
    {
        $this->db instanceof PrimaryReadReplicaConnection && $this->db->ensureConnectedToPrimary();
        $pdo = $this->db->getNativeConnection();
        if (!$pdo instanceof \PDO) {
            throw new \LogicException("hookonce: once() needs one of Doctrine's PDO drivers, such as pdo_mysql");
        }
        if ($this->db->isTransactionActive()) {
            throw new \LogicException(self::ALREADY_OPEN);
        }
        Forward::requireProperties(Connection::class, '_conn', 'transactionNestingLevel', 'isRollbackOnly');
        $this->guard = Guard::of($this->pdo = $pdo);
        $forward->connect($this->guard, $this->guard->driver());
        try {
            $this->db->beginTransaction();
        } catch (\Throwable $error) {
            $this->swap('transactionNestingLevel', 0); // DBAL has counted it already.
            throw $error;
        }
        return $this->guard;
    }

    public function perform(Forward $forward, callable $work): mixed
    {
        $property = property_exists(Connection::class, '_driver') ? '_driver' : 'driver';
        Forward::requireProperties(Connection::class, $property);
        $driver = $this->swap($property, $this->withoutReconnection($this->db->getDriver()));
        $nestsWithSavepoints = $this->swap('nestTransactionsWithSavepoints', true); // DBAL 4 always does.
        $plain = (fn (): Driver\Connection => $this->_conn)->call($this->db);
        $this->replaceConnection($plain, $guarded = $this->guarded($plain));
        $this->guard->start($forward, fn (): int => $this->db->getTransactionNestingLevel() - 1);
        try {
            return $work($this->db);
        } finally {
            $this->replaceConnection($guarded, $plain);
            $this->swap('nestTransactionsWithSavepoints', $nestsWithSavepoints);
            $this->swap($property, $driver);
        }
    }

    public function commit(): void
    {
        $this->db->commit();
    }

    /** Goes through DBAL where that is possible, so that the application's middlewares see the rollback. */
    public function rollBack(): void
    {
        try {
            if (!$this->db->isConnected() || $this->db->getNativeConnection() !== $this->pdo) {
                throw new \LogicException('hookonce: the connection is closed');
            }
            $this->swap('transactionNestingLevel', 1); // The savepoints may be gone.
            $this->db->rollBack();
        } catch (\Throwable) {
            $this->swap('isRollbackOnly', false);
            $this->guard->rollBack();
        }
    }

    /** Sets a property that DBAL keeps to itself, if this version has it. Returns the previous value. */
    private function swap(string $name, mixed $value): mixed
    {
        return \Closure::bind(function () use ($name, $value): mixed {
            if (!property_exists(Connection::class, $name)) {
                return null;
            }
            [$before, $this->$name] = [$this->$name, $value];
            return $before;
        }, $this->db, Connection::class)();
    }

    /** Does nothing if the work has closed the connection. */
    private function replaceConnection(Driver\Connection $old, Driver\Connection $new): void
    {
        $replace = static fn (?Driver\Connection $held): ?Driver\Connection => $held === $old ? $new : $held;
        (function () use ($replace): void {
            $this->_conn = $replace($this->_conn);
            if ($this instanceof PrimaryReadReplicaConnection) {
                $this->connections = array_map($replace, $this->connections);
            }
        })->call($this->db);
    }

    /** After close() or a lost connection, DBAL would run the rest of the work on a new one, in autocommit. */
    private function withoutReconnection(Driver $driver): Driver
    {
        return new class ($driver, $this->guard) extends Driver\Middleware\AbstractDriverMiddleware {
            public function __construct(Driver $driver, private Guard $guard)
            {
                parent::__construct($driver);
            }

            public function connect(#[\SensitiveParameter] array $params): Driver\Connection
            {
                $this->guard->isActive && $this->guard->refuse("the work's connection has been closed or lost");
                return parent::connect($params);
            }
        };
    }

    private function guarded(Driver\Connection $plain): Driver\Connection
    {
        return new class ($plain, $this->guard, $this) extends Driver\Middleware\AbstractConnectionMiddleware {
            public function __construct(Driver\Connection $plain, private Guard $guard, private DbalAdapter $adapter)
            {
                parent::__construct($plain);
            }

            public function exec(string $sql): int
            {
                return $this->adapter->intercept($sql) ? 0 : (int) $this->guard->run($sql, fn () => parent::exec($sql));
            }

            public function query(string $sql): Driver\Result
            {
                $sql = $this->adapter->intercept($sql) ? Guard::NO_ROWS : $sql;
                return $this->guard->run($sql, fn () => parent::query($sql));
            }

            public function prepare(string $sql): Driver\Statement
            {
                $statement = $this->guard->run('', fn () => parent::prepare($sql));
                return $this->adapter->guardedStatement($statement, $sql, $this);
            }

            /** DBAL calls this and the next two only for the outermost transaction, which is the library's. */
            public function beginTransaction(): void
            {
                $this->guard->isActive ? $this->guard->refuseToEnd() : parent::beginTransaction();
            }

            public function commit(): void
            {
                $this->guard->isActive ? $this->guard->refuseToEnd() : parent::commit();
            }

            public function rollBack(): void
            {
                $this->guard->isActive ? $this->guard->refuseToEnd() : parent::rollBack();
            }
        };
    }

    public function guardedStatement(Driver\Statement $plain, string $sql, Driver\Connection $db): Driver\Statement
    {
        $run = fn (callable $execute): Driver\Result =>
            $this->intercept($sql) ? $db->query(Guard::NO_ROWS) : $this->guard->run($sql, $execute);
        return new class ($plain, $run) extends Driver\Middleware\AbstractStatementMiddleware {
            public function __construct(Driver\Statement $plain, private \Closure $run)
            {
                parent::__construct($plain);
            }

            /** Only DBAL 3 has the parameter. */
            public function execute(mixed $params = null): Driver\Result
            {
                return ($this->run)(fn () => $params === null ? parent::execute() : parent::execute($params));
            }
        };
    }

    public function intercept(string $sql): bool
    {
        $this->guard->isActive && $this->beforeStatement?->__invoke($sql);
        return $this->guard->intercept($sql);
    }
}
