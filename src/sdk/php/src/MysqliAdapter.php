<?php

declare(strict_types=1);

namespace Hookonce;

/**
 * @internal once() with a mysqli connection. The work gets that very object, because mysqli's functions and properties
 * work on no substitute. So nothing can intercept a COMMIT of the work. The transaction is an XA transaction instead,
 * in which the server refuses every statement that would end it.
 *
 * The library calls only mysqli's functions, which a subclass cannot override, and none that needs mysqlnd.
 */
final class MysqliAdapter implements Adapter
{
    /** The errors of XA START inside an XA transaction, and inside an ordinary one. */
    private const IN_TRANSACTION = [MysqliGuard::REFUSED_IN_XA, 1400];
    /** The client's error for a statement that is sent while a result is unread. */
    private const OUT_OF_SYNC = 2014;
    private const COUNT_BEGINS = "SHOW SESSION STATUS LIKE 'Com_begin'";

    /** @var list<self> the adapters that must stay until the end of the request */
    private static array $blocked = [];
    private MysqliGuard $guard;
    /** The name of the transaction, as SQL. It must be unique on the server. */
    private string $xid;
    private bool $hasEnded = false;
    /**
     * Closing a persistent connection returns it to PHP's pool, with its transaction and its locks. Only a statement
     * that was prepared earlier can still reach the server then.
     */
    private \mysqli_stmt|false $kill = false;

    public function __construct(private \mysqli $db)
    {
        $this->guard = new MysqliGuard();
        $this->xid = "'hookonce-" . bin2hex(random_bytes(16)) . "'";
    }

    public function begin(Forward $forward): MysqliGuard
    {
        $forward->connect(fn (string $sql): array|int => $this->query($sql), 'mysql');
        try {
            $this->query("XA START $this->xid");
        } catch (\mysqli_sql_exception $error) {
            $isOpen = in_array($error->getCode(), self::IN_TRANSACTION, true);
            throw $isOpen ? new \LogicException(self::ALREADY_OPEN, 0, $error) : $error;
        }
        $this->kill = self::inMode(MYSQLI_REPORT_OFF, fn () => mysqli_prepare($this->db, 'KILL CONNECTION_ID()'));
        return $this->guard;
    }

    public function perform(Forward $forward, callable $work): mixed
    {
        // begin_transaction() returns false without reporting its error, but the server counts the attempt.
        $begins = $this->query(self::COUNT_BEGINS);
        $this->guard->start();
        try {
            $result = $work($this->db);
            $this->isOpen() || throw new \LogicException('hookonce: the work must not close its connection; '
                . 'call mysqli_close() after once()');
            mysqli_errno($this->db) === 0 && $this->skipResults(); // It would report the last error again.
        } finally {
            $this->guard->stop();
            $this->guard->hasRefusedToEnd && $forward->flag('own-transaction');
        }
        if ($this->guard->fault() === null && $this->query(self::COUNT_BEGINS) !== $begins) {
            $forward->flag('own-transaction');
            throw new \LogicException('hookonce: ' . MysqliGuard::OWN_TRANSACTION);
        }
        return $result;
    }

    public function commit(): void
    {
        $this->query("XA END $this->xid");
        $this->query("XA COMMIT $this->xid ONE PHASE");
        $this->hasEnded = true;
    }

    public function rollBack(): void
    {
        $this->guard->stop(); // After an exit, perform() has not done so.
        if ($this->hasEnded) {
            return;
        }
        $this->hasEnded = true;
        if (!$this->isOpen()) {
            $this->killConnection();
            return;
        }
        self::inMode(MYSQLI_REPORT_OFF, fn () => $this->skipResults());
        try {
            $this->query("XA END $this->xid");
        } catch (\mysqli_sql_exception $error) { // It fails after a deadlock, but XA ROLLBACK is still needed.
            if ($error->getCode() === self::OUT_OF_SYNC) {
                mysqli_close($this->db); // The application's later writes would join a transaction that never commits.
                self::$blocked[] = $this;
                throw $error;
            }
        }
        $this->query("XA ROLLBACK $this->xid");
    }

    /** A result that the application still holds blocks even the KILL. PHP frees global variables before this runs. */
    public function __destruct()
    {
        in_array($this, self::$blocked, true) && $this->killConnection();
    }

    private function isOpen(): bool
    {
        try {
            return mysqli_errno($this->db) >= 0;
        } catch (\Error) {
            return false;
        }
    }

    /** The statement always fails: it kills itself, or the connection has really been closed. */
    private function killConnection(): void
    {
        $this->kill && self::inMode(MYSQLI_REPORT_OFF, fn () => mysqli_stmt_execute($this->kill));
    }

    /** CALL and multi_query() leave results that block the connection, and that may hold an error. */
    private function skipResults(): void
    {
        do {
            mysqli_store_result($this->db);
        } while (mysqli_more_results($this->db) && mysqli_next_result($this->db));
    }

    /**
     * Runs a statement of the library, in the form that Forward::connect() asks for.
     *
     * @return list<list<mixed>>|int
     */
    private function query(string $sql): array|int
    {
        $result = self::inMode(MYSQLI_REPORT_ERROR | MYSQLI_REPORT_STRICT, fn () => mysqli_query($this->db, $sql));
        if ($result === true) {
            return (int) mysqli_affected_rows($this->db);
        }
        $rows = [];
        while ($row = mysqli_fetch_row($result)) {
            $rows[] = $row;
        }
        // Without autocommit, reading the mark back has begun a transaction, for which the next call would be refused.
        $this->hasEnded && $this->query('COMMIT');
        return $rows;
    }

    /** Makes one call in this report mode, whatever the application has chosen. */
    private static function inMode(int $mode, callable $call): mixed
    {
        $before = (new \mysqli_driver())->report_mode;
        mysqli_report($mode);
        try {
            return $call();
        } finally {
            mysqli_report($before);
        }
    }
}
