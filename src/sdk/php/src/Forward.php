<?php

/**
 * The part of the exactly-once protocol that all PHP libraries share: the key, its signature,
 * the statements around the work, and the response's headers. It knows no framework and no
 * driver, and leaves BEGIN, COMMIT and ROLLBACK to its caller:
 *
 *     $forward = Forward::accept('name', 'middleware', $header, $body);  // null: not a forward
 *     $forward->connect($query, 'mysql');
 *     $forward->useReadCommitted();                    // only a middleware
 *     BEGIN
 *     if ($forward->insertMark()) { the work }
 *     if it failed, or insertMark() threw:  $forward->rollBack(fn () => ROLLBACK);
 *     otherwise:  $headers = $forward->finish(fn () => COMMIT, fn () => ROLLBACK);
 *
 * Files that must work alone carry a copy of the class, which tests/tools/embed_forward.py
 * writes. So the class imports nothing, and calls itself self.
 */

declare(strict_types=1);

namespace Hookonce;

/** @internal One request, and its mark. */
final class Forward
{
    public const VERSION = '1.2.0';
    private const TOLERANCE_SECONDS = 300;
    /** MySQL's warning that a rollback has left some changes in place. */
    private const INCOMPLETE_ROLLBACK = 1196;
    /** MariaDB's error for a savepoint in a transaction that has used an Aria table. */
    private const NO_SAVEPOINTS = 1178;

    /** @var callable(string): (list<list<mixed>>|int) */
    private $query;
    private bool $isMysql;
    private string $table;
    /** True once the work may start: the mark is new, and the savepoint is set. */
    private bool $hasSavepoint = false;
    /** @var list<list<mixed>> the mark that this request has inserted, as readMark() returns it */
    private array $ownMark = [];

    /** @param list<string> $library the elements of Hookonce-Library */
    private function __construct(private ?string $key, private bool $isTrial, private array $library)
    {
    }

    /**
     * Returns null if the request is not a forward.
     *
     * @param string $method "function" or "middleware"
     * @param callable(string): ?string $header returns a header of the request, or null
     * @param callable(): ?string $body returns the raw body, or null if it is unavailable
     * @param ?string $secret overrides the constant and the variable HOOKONCE_SECRET
     * @throws \UnexpectedValueException if the key is rejected. Its code is 400 or 403, and its message one line.
     */
    public static function accept(
        string $name,
        string $method,
        callable $header,
        callable $body,
        #[\SensitiveParameter]
        ?string $secret = null,
    ): ?self {
        $key = $header('Hookonce-Key');
        if ($key === null) {
            return null;
        }
        if (!preg_match('/^[0-9a-f]{64}$/D', $key)) {
            throw new \UnexpectedValueException('Invalid Hookonce-Key: it must be 64 lowercase hex digits', 400);
        }
        $library = [$name . '/' . self::VERSION, $method];
        $secret = self::secret($secret);
        if ($secret !== null) {
            $fault = self::signatureFault($key, $header, $body, $secret);
            if ($fault !== null) {
                throw new \UnexpectedValueException("Invalid Hookonce-Signature: $fault", 403);
            }
            $library[] = 'signed';
        }
        return new self($key, $header('Hookonce-Trial') === 'rollback', $library);
    }

    /** For a request that is not a forward: the same transaction, but no mark and no headers. */
    public static function withoutKey(): self
    {
        return new self(null, false, []);
    }

    /** Returns the argument, the constant or the variable HOOKONCE_SECRET: the first that is not empty. */
    public static function secret(#[\SensitiveParameter] ?string $given = null): ?string
    {
        $name = 'HOOKONCE_SECRET';
        $constant = defined($name) ? constant($name) : null;
        foreach ([$given, $constant, $_ENV[$name] ?? null, $_SERVER[$name] ?? null, getenv($name)] as $value) {
            if (is_string($value) && trim($value) !== '') {
                return trim($value);
            }
        }
        return null;
    }

    /** Returns why the signature is invalid, or null if it is valid. */
    private static function signatureFault(
        string $key,
        callable $header,
        callable $body,
        #[\SensitiveParameter]
        string $secret,
    ): ?string {
        $values = [];
        foreach (explode(',', $header('Hookonce-Signature') ?? '') as $element) {
            [$name, $value] = explode('=', trim($element), 2) + ['', ''];
            $values[$name][] = $value;
        }
        [$time, $digest] = [$values['t'][0] ?? '', $values['sha256'][0] ?? ''];
        if (!preg_match('/^[0-9]{1,18}$/D', $time) || $digest === '' || !isset($values['v1'])) {
            return 'it is missing or malformed';
        }
        $mac = hash_hmac('sha256', "hookonce:$key:$time:$digest:" . $header('Hookonce-Trial'), $secret);
        if (!array_filter($values['v1'], static fn (string $given): bool => hash_equals($mac, $given))) {
            return 'it does not match HOOKONCE_SECRET';
        }
        if (abs(time() - (int) $time) > self::TOLERANCE_SECONDS) {
            return 'its time differs from the clock of the application by more than 5 minutes';
        }
        $raw = $body();
        // PHP consumes the body of a multipart form.
        $isConsumed = $raw === '' && stripos($header('Content-Type') ?? '', 'multipart/form-data') === 0;
        if ($raw !== null && !$isConsumed && !hash_equals(hash('sha256', $raw), $digest)) {
            return 'it is for another body';
        }
        return null;
    }

    /**
     * @param callable(string): (list<list<mixed>>|int) $query runs a statement on the transaction's connection,
     *     unprepared and without reconnecting. It returns the rows of SELECT and SHOW, and otherwise
     *     the number of changed rows. It throws on failure.
     * @param string $driver as PDO names it
     * @param string $table as SQL, with any prefix and quotes
     */
    public function connect(callable $query, string $driver, string $table = 'webhook_marks'): void
    {
        [$this->query, $this->isMysql, $this->table] = [$query, $driver === 'mysql', $table];
    }

    /**
     * Lets the next transaction see current rows, as code that was written for autocommit expects.
     * With a binary log of statements, MySQL would refuse every write at that level, so it stays as it is.
     */
    public function useReadCommitted(): void
    {
        if (!$this->isMysql) {
            return;
        }
        $rows = ($this->query)("SHOW VARIABLES WHERE Variable_name IN ('log_bin', 'sql_log_bin', 'binlog_format')");
        $settings = array_column($rows, 1, 0);
        if (($settings['binlog_format'] ?? '') !== 'STATEMENT' || in_array('OFF', $settings, true)) {
            ($this->query)('SET TRANSACTION ISOLATION LEVEL READ COMMITTED');
        }
    }

    /** Returns whether the key is new. A concurrent duplicate waits here for the first transaction. */
    public function insertMark(): bool
    {
        if ($this->key === null) {
            ($this->query)('SAVEPOINT webhook');
            return $this->hasSavepoint = true;
        }
        $inserted = ($this->query)($this->isMysql // accept() has checked that the key is only hex digits.
            ? "INSERT IGNORE INTO $this->table (id) VALUES ('$this->key')"
            : "INSERT INTO $this->table (id) VALUES ('$this->key') ON CONFLICT (id) DO NOTHING");
        if ($inserted === 1 ? $this->hasPermanentWrites() : $this->marksArePermanent()) {
            $inserted === 1 && $this->deleteMark();
            throw new \RuntimeException("hookonce: the table $this->table cannot roll back; convert it to InnoDB");
        }
        if ($inserted !== 1) {
            return false;
        }
        // In MySQL, a plain read would fix the work's snapshot before the work has taken its locks.
        $this->ownMark = $this->readMark($this->isMysql ? ' FOR UPDATE' : '');
        ($this->query)('SAVEPOINT webhook');
        return $this->hasSavepoint = true;
    }

    /**
     * Ends the transaction of successful work or of a duplicate, and returns the response's headers.
     * If it throws, it has ended the transaction too, and isMarked() tells whether that was committed.
     *
     * @return array<string, string>
     */
    public function finish(callable $commit, callable $rollBack): array
    {
        if ($this->isTrial && $this->hasSavepoint) {
            $this->release(fn () => $this->rollBack($rollBack));
            $rollBack();
            return ['Hookonce-Trial' => 'rolled-back', 'Hookonce-Library' => implode('; ', $this->library)];
        }
        if ($this->hasSavepoint) {
            $this->release($rollBack);
        }
        try {
            $commit();
        } catch (\Throwable $error) {
            self::attempt($rollBack);
            throw $error;
        }
        if ($this->key === null) {
            return [];
        }
        if (!$this->isMarked()) {
            throw new \RuntimeException('hookonce: the mark is missing after the commit');
        }
        return $this->confirmation();
    }

    /** The savepoint is usable only if the transaction has neither ended nor been aborted. */
    private function release(callable $onFailure): void
    {
        try {
            $this->reportPermanentWrites();
            ($this->query)('RELEASE SAVEPOINT webhook');
        } catch (\Throwable $error) {
            self::attempt($onFailure);
            $reason = 'the transaction has ended early, or the work has caught a database error';
            throw new \RuntimeException("hookonce: $reason", 0, $error);
        }
    }

    /**
     * Ends the transaction of failed work, so that the retry runs the work again. It never throws.
     *
     * @param bool $hasDeadlocked any mark is then a duplicate's, even one with the same second as its created_at
     */
    public function rollBack(callable $rollBack, bool $hasDeadlocked = false): void
    {
        $this->hasSavepoint && self::attempt(fn () => $this->reportPermanentWrites());
        $hasEnded = $this->hasSavepoint && !self::attempt(fn () => ($this->query)('ROLLBACK TO SAVEPOINT webhook'));
        $this->hasSavepoint = false;
        self::attempt($rollBack);
        $hasEnded && !$hasDeadlocked && self::attempt(function (): void {
            // The work has committed it, as TRUNCATE does in MySQL. After a rollback, a duplicate may have.
            if ($this->ownMark !== [] && $this->readMark() === $this->ownMark) {
                $this->deleteMark();
                $this->isMysql && ($this->query)('COMMIT'); // The connection's autocommit may be off.
            }
        });
    }

    public function isMarked(): bool
    {
        return $this->key !== null && $this->readMark() !== [];
    }

    /**
     * Only for a mark that isMarked() has found. Beside an error status, these headers open a review.
     *
     * @return array<string, string>
     */
    public function confirmation(): array
    {
        return ['Hookonce-Applied' => $this->key, 'Hookonce-Library' => implode('; ', $this->library)];
    }

    /**
     * After finish() has thrown: the confirmation if the mark is committed all the same, and otherwise nothing.
     *
     * @return array<string, string>
     */
    public function confirmationIfMarked(): array
    {
        try {
            return $this->isMarked() ? $this->confirmation() : [];
        } catch (\Throwable) {
            return [];
        }
    }

    /** Adds a flag to Hookonce-Library. */
    public function flag(string $flag): void
    {
        $this->library = array_values(array_unique([...$this->library, $flag]));
    }

    /** @return list<list<mixed>> */
    private function readMark(string $lock = ''): array
    {
        return ($this->query)("SELECT * FROM $this->table WHERE id = '$this->key'$lock");
    }

    private function deleteMark(): void
    {
        ($this->query)("DELETE FROM $this->table WHERE id = '$this->key'");
    }

    private function reportPermanentWrites(): void
    {
        if (!in_array('no-rollback', $this->library, true) && $this->hasPermanentWrites()) {
            $this->flag('no-rollback');
            error_log('hookonce: no-rollback: the work wrote to a table that cannot roll back; convert it to InnoDB');
        }
    }

    /** Whether the transaction has written to a table that cannot roll back, such as a MyISAM table. */
    private function hasPermanentWrites(): bool
    {
        if (!$this->isMysql) {
            return false;
        }
        if (self::attempt(fn () => ($this->query)('SAVEPOINT webhook_probe'))) {
            ($this->query)('ROLLBACK TO SAVEPOINT webhook_probe');
        }
        $codes = array_column(($this->query)('SHOW WARNINGS'), 1);
        return array_intersect($codes, [self::INCOMPLETE_ROLLBACK, self::NO_SAVEPOINTS]) !== [];
    }

    /** For a duplicate, which writes nothing. In such a table, another attempt may be about to delete the mark. */
    private function marksArePermanent(): bool
    {
        $name = trim($this->table, '`');
        return $this->isMysql && ($this->query)("SELECT 1
            FROM information_schema.tables JOIN information_schema.engines USING (engine)
            WHERE table_schema = DATABASE() AND table_name = '$name' AND transactions = 'NO'") !== [];
    }

    /** Returns whether the step succeeded. It is for steps that follow a failure, whose error matters more. */
    private static function attempt(callable $step): bool
    {
        try {
            $step();
            return true;
        } catch (\Throwable) {
            return false;
        }
    }
}
