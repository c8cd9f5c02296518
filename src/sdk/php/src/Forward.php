<?php

/**
 * The part of the exactly-once protocol that all PHP libraries share: the key, its signature,
 * the statements around the work, and the response's headers. It knows no framework and no
 * driver, and leaves BEGIN, COMMIT and ROLLBACK to its caller:
 *
 *     $forward = Forward::accept('name', 'middleware', $header, $body);  // null: not a forward
 *     $forward->claim();                               // throws for a second call in the request
 *     $forward->connect($query, 'mysql');              // also chooses the isolation level
 *     BEGIN
 *     if ($forward->insertMark()) { the work }
 *     if it failed, or insertMark() threw:  $forward->rollBack(fn () => ROLLBACK);
 *     otherwise:  $headers = $forward->finish(fn () => COMMIT, fn () => ROLLBACK);
 *
 * make sdk copies the class into the files that must work alone, so it imports nothing.
 */

declare(strict_types=1);

namespace Hookonce;

/** @internal One request, and its mark. */
final class Forward
{
    public const VERSION = '2.1.0';
    private const TOLERANCE_SECONDS = 300;
    private const NO_SECRET = 'HOOKONCE_SECRET is not set in the application: '
        . "set it to the application secret, or to the forward's forward_secret";
    /** MySQL's warning that a rollback has left some changes in place. */
    private const INCOMPLETE_ROLLBACK = 1196;
    /** MariaDB's error for a savepoint in a transaction that has used an Aria table. */
    private const NO_SAVEPOINTS = 1178;
    /** MySQL's error for a statement that the user has no privilege for. */
    private const DENIED = 1142;
    /** PostgreSQL evaluates a held cursor at the commit, so any commit fails while this one is open. */
    private const FORBID_COMMIT = 'DECLARE hookonce CURSOR WITH HOLD FOR '
        . "SELECT current_setting('hookonce: the work must not commit')";
    private const SETTINGS = 'SHOW VARIABLES WHERE Variable_name IN '
        . "('log_bin', 'sql_log_bin', 'binlog_format', 'transaction_isolation', 'tx_isolation')";
    /** The flags that say something about an attempt that has failed. */
    private const FAILURE_FLAGS = ['no-rollback', 'exited', 'own-transaction'];
    /** How many requests' calls a long-running process remembers. */
    private const REMEMBERED_CALLS = 256;

    /** @var callable(string): (list<list<mixed>>|int) */
    private $query;
    private bool $isMysql;
    /** The table of marks as the application names it, and as the library's statements must. */
    private string $name;
    private string $table;
    /** The database that MySQL's connection had selected before the work. */
    private ?string $database = null;
    /** Whether a cursor guards the work. Otherwise a savepoint and, with a key, an unfinished row do. */
    private bool $usesCursor;
    /** True once the work may start: the mark is new, and the cursor or the savepoint is set. */
    private bool $hasWork = false;
    /** What claim() has recorded. It outlives this object, and so must not refer to the connection. */
    private ?\stdClass $call = null;

    /** @param list<string> $library the elements of Hookonce-Library */
    private function __construct(
        private ?string $key,
        private bool $isTrial,
        private array $library,
        private ?string $signature = null,
    ) {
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
        } elseif ($method === 'middleware') {
            // The route has not verified the provider yet, so any visitor could store a mark.
            throw new \UnexpectedValueException(self::NO_SECRET, 403);
        }
        return new self($key, $header('Hookonce-Trial') === 'rollback', $library, $header('Hookonce-Signature'));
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

    /** @param array<string, mixed> $server a request's server variables */
    public static function header(array $server, string $name): ?string
    {
        $variable = strtoupper(strtr($name, '-', '_'));
        return $server[$name === 'Content-Type' ? $variable : "HTTP_$variable"] ?? null;
    }

    /** CGI and php-fpm take the status from a Status header, which http_response_code() does not report. */
    public static function adoptStatusHeader(?int $noStatus = null): void
    {
        $header = current(preg_grep('/^Status:\s*\d{3}\b/i', headers_list()));
        if ($header === false || headers_sent()) {
            return;
        }
        header_remove('Status');
        $status = trim(substr($header, strlen('Status:')));
        if ($status[0] !== '2' || http_response_code() === $noStatus) { // A success never replaces an error.
            header("HTTP/1.1 $status");
        }
    }

    /** In a shutdown function: whether a fatal error has ended the script. */
    public static function hasCrashed(): bool
    {
        return ((error_get_last()['type'] ?? 0) & (E_ERROR | E_PARSE | E_COMPILE_ERROR | E_USER_ERROR)) !== 0;
    }

    /** Another version of a framework may have renamed a private property, and the work would then go unguarded. */
    public static function requireProperties(string $class, string ...$names): void
    {
        foreach ($names as $name) {
            property_exists($class, $name)
                || throw new \LogicException("hookonce: this version of $class is not supported: it lacks $name");
        }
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
     * Records the request's one call. A second would take the first one's mark for a duplicate, and skip its work.
     * The arguments matter only on the command line, where one process may serve many requests.
     *
     * @param array<string, mixed> $server the request's server variables
     * @param ?object $object an object that belongs to this request alone
     * @throws \LogicException for a second call with a key. Without a key, it logs a warning.
     */
    public function claim(array $server = [], ?object $object = null): void
    {
        $request = $this->identify($server, $object);
        $calls = &$GLOBALS['hookonce_calls']; // Every copy of this class must see it.
        foreach ($calls ?? [] as $first) {
            if ($request !== null && $first->request === $request) {
                $this->refuseSecondCall($first);
                return;
            }
        }
        $this->call = (object) ['request' => $request, 'isRepeated' => false];
        $calls = array_slice([...$calls ?? [], $this->call], -self::REMEMBERED_CALLS);
        $this->key === null || headers_sent() || header_remove('Hookonce-Library'); // That of a failed call.
    }

    /** After an attempt that has committed nothing, the request may call again. */
    public function unclaim(): void
    {
        if ($this->call !== null) {
            $this->call->request = null;
        }
    }

    /**
     * @param array<string, mixed> $server
     * @return ?list<mixed> null if nothing tells this request from the next
     */
    private function identify(array $server, ?object $object): ?array
    {
        $processTime = $_SERVER['REQUEST_TIME_FLOAT'] ?? null;
        $time = PHP_SAPI === 'cli' ? $server['REQUEST_TIME_FLOAT'] ?? null : $processTime;
        if ($object !== null && ($time === null || (PHP_SAPI === 'cli' && $time === $processTime))) {
            return [$this->key, \WeakReference::create($object)];
        }
        return ($time ?? $this->signature) === null ? null : [$this->key, $time, $this->signature];
    }

    private function refuseSecondCall(\stdClass $first): void
    {
        $advice = 'Do all the work of a request in one call';
        if ($this->key === null) {
            error_log("hookonce: a second call in one request will fail for a forward. $advice");
            return;
        }
        $first->isRepeated = true;
        // The route may catch the exception, and send the headers that the first call has returned.
        headers_sent() || header_register_callback(static function (): void {
            foreach (preg_grep('/^Hookonce-Library:(?!.*; second-call)/i', headers_list()) as $header) {
                header("$header; second-call");
            }
        });
        error_log($message = "hookonce: a second call in one request would be skipped as a duplicate. $advice");
        throw new \LogicException($message);
    }

    /**
     * @param callable(string): (list<list<mixed>>|int) $query runs a statement on the transaction's connection,
     *     unprepared and without reconnecting. It returns the rows of SELECT, SHOW and RETURNING, and
     *     otherwise the number of changed rows. It throws on failure.
     * @param string $driver as PDO names it
     * @param string $table as SQL, with any prefix and quotes
     * @param bool $keepsLevel whether the application has chosen the isolation level
     */
    public function connect(
        callable $query,
        string $driver,
        string $table = 'webhook_marks',
        bool $keepsLevel = false,
    ): void {
        [$this->query, $this->isMysql, $this->name, $this->table] = [$query, $driver === 'mysql', $table, $table];
        $this->usesCursor = $driver === 'pgsql' && $this->key !== null;
        if ($this->isMysql && !$this->avoidSnapshot($keepsLevel) && $this->key !== null) {
            $this->flag('repeatable-read');
            error_log('hookonce: repeatable-read: the work may read old rows, even after it takes a lock; '
                . "allow READ COMMITTED in the connection's settings and in binlog_format");
        }
    }

    /** Returns whether MySQL's next transaction will read current rows, as work that has taken a lock expects. */
    public function avoidSnapshot(bool $keepsLevel = false): bool
    {
        try {
            $values = array_column(($this->query)(self::SETTINGS), 1);
            if (array_intersect($values, ['READ-COMMITTED', 'SERIALIZABLE']) !== []) {
                return true;
            }
            if ($keepsLevel || (in_array('STATEMENT', $values, true) && !in_array('OFF', $values, true))) {
                return false; // A binary log of statements forbids writes at READ COMMITTED.
            }
            ($this->query)('SET TRANSACTION ISOLATION LEVEL READ COMMITTED');
            return true;
        } catch (\Throwable) { // A transaction has begun. If the connection is lost, the framework must notice that.
            return false;
        }
    }

    /** Returns whether the key is new. A concurrent duplicate waits here for the first transaction. */
    public function insertMark(): bool
    {
        if ($this->key !== null) {
            $this->database ??= $this->selectedDatabase();
            $isNew = $this->insertKey();
            // The lookup takes one round trip instead of three, but would start a snapshot before the work does.
            $mustProbe = $isNew && $this->hasFlag('repeatable-read');
            if ($mustProbe ? $this->hasPermanentWrites() : $this->marksArePermanent()) {
                $isNew && ($this->query)("DELETE FROM $this->table WHERE id = '$this->key'");
                throw new \RuntimeException("hookonce: the table $this->name cannot roll back; convert it to InnoDB");
            }
            if (!$isNew) {
                $this->flag('duplicate');
                return false;
            }
            // Work that commits the mark early commits this row too, which withholds the confirmation.
            $this->usesCursor || $this->insert($this->idEndingIn('-unfinished'));
        }
        ($this->query)($this->usesCursor ? self::FORBID_COMMIT : 'SAVEPOINT webhook');
        return $this->hasWork = true;
    }

    private function selectedDatabase(): ?string
    {
        return $this->isMysql ? ($this->query)('SELECT DATABASE()')[0][0] : null;
    }

    /** The work may have selected another database, and the code after it may rely on that. */
    private function locateMarks(): void
    {
        if ($this->database !== null && $this->database !== $this->selectedDatabase()) {
            $this->table = '`' . str_replace('`', '``', $this->database) . "`.$this->name";
        }
    }

    /** A retry waits five seconds for the attempt that holds its mark. The work gets the application's timeout back. */
    private function insertKey(): bool
    {
        if ($this->usesCursor) {
            return [] !== ($this->query)("INSERT INTO $this->table (id) SELECT '$this->key'
                FROM set_config('lock_timeout', CASE WHEN set_config('hookonce.timeout',
                    current_setting('lock_timeout'), true) IS NOT NULL THEN '5s' END, true)
                ON CONFLICT (id) DO NOTHING
                RETURNING set_config('lock_timeout', current_setting('hookonce.timeout'), true)");
        }
        $set = fn (string $values) => $this->isMysql && ($this->query)("SET $values");
        $set('@hookonce_timeout = @@innodb_lock_wait_timeout, innodb_lock_wait_timeout = 5');
        try {
            return $this->insert($this->key);
        } finally {
            $set('innodb_lock_wait_timeout = @hookonce_timeout');
        }
    }

    /** Returns whether the id is new. accept() has checked that the key is only hex digits. */
    private function insert(string $id): bool
    {
        return 1 === ($this->query)($this->isMysql
            ? "INSERT IGNORE INTO $this->table (id) VALUES ('$id')"
            : "INSERT INTO $this->table (id) VALUES ('$id') ON CONFLICT (id) DO NOTHING");
    }

    private function idEndingIn(string $suffix): string
    {
        return substr($this->key, 0, strlen($this->key) - strlen($suffix)) . $suffix;
    }

    /**
     * Ends the transaction of successful work or of a duplicate, and returns the response's headers.
     * If it throws, it has ended the transaction too, and confirmationIfMarked() tells whether that was committed.
     *
     * @return array<string, string>
     */
    public function finish(callable $commit, callable $rollBack): array
    {
        try {
            $this->hasWork && $this->endWork();
            if ($this->isTrial && $this->hasWork) {
                $rollBack();
                return ['Hookonce-Trial' => 'rolled-back', 'Hookonce-Library' => $this->library()];
            }
            $this->commit($commit);
        } catch (\Throwable $error) {
            $isRolledBack = self::attempt($rollBack);
            $isMarked = $this->confirmationIfMarked() !== [];
            $isMarked || $this->unclaim();
            $this->reportFailure(isRolledBack: $isRolledBack && !$isMarked);
            throw $error;
        }
        return $this->key === null ? [] : $this->confirmation();
    }

    /** The cursor or the savepoint is usable only if the transaction has neither ended nor been aborted. */
    private function endWork(): void
    {
        $error = null;
        try {
            $this->locateMarks();
            $this->reportPermanentWrites();
            ($this->query)($this->usesCursor ? 'CLOSE hookonce' : 'RELEASE SAVEPOINT webhook');
        } catch (\Throwable $error) {
            // Thrown below, once it is known whether the work has committed.
        }
        $isFinished = $this->key !== null && !$this->usesCursor && !$this->isTrial && $this->finishRow();
        if ($error !== null) {
            // Work that has committed early, as TRUNCATE does in MySQL, is now complete. The retry is a duplicate.
            $isFinished && self::attempt(fn () => ($this->query)('COMMIT'));
            $isFinished && $this->flag('own-transaction');
            $reason = 'the transaction has ended early, or the work has caught a database error';
            throw new \RuntimeException("hookonce: $reason", 0, $error);
        }
    }

    /** Returns whether the unfinished row was there. A user who may not delete it adds a finished row instead. */
    private function finishRow(): bool
    {
        $row = "FROM $this->table WHERE id = '{$this->idEndingIn('-unfinished')}'";
        try {
            return ($this->query)("DELETE $row") === 1;
        } catch (\Throwable $error) {
            $isDenied = $this->isMysql && in_array(self::DENIED, array_column(($this->query)('SHOW WARNINGS'), 1));
            $isDenied || throw $error;
        }
        $id = $this->idEndingIn('-finished');
        return ($this->query)("INSERT IGNORE INTO $this->table (id, created_at) SELECT '$id', created_at $row") === 1;
    }

    /** A framework's commit also runs callbacks. If it throws although the mark exists, one of those has failed. */
    private function commit(callable $commit): void
    {
        try {
            $commit();
        } catch (\Throwable $error) {
            $this->hasWork && $this->flag('failed-after-commit');
            throw $error;
        }
    }

    /** Ends the transaction of failed work, so that the retry runs the work again. It never throws. */
    public function rollBack(callable $rollBack): void
    {
        $this->hasWork && self::attempt(fn () => $this->reportPermanentWrites());
        $this->hasWork = false;
        $isRolledBack = self::attempt($rollBack);
        $this->unclaim();
        $this->reportFailure($isRolledBack);
    }

    /** For a shutdown function that finds the work unfinished. */
    public function noteExit(): void
    {
        self::hasCrashed() || $this->flag('exited');
    }

    /** Call it after the end of a failed attempt's transaction. The route gets no headers then, so it sends its own. */
    public function reportFailure(bool $isRolledBack): void
    {
        if ($this->key === null || array_intersect($this->library, self::FAILURE_FLAGS) === []) {
            return;
        }
        headers_sent() || header("Hookonce-Library: {$this->library()}");
        if ($isRolledBack && $this->hasFlag('no-rollback') && !$this->isTrial) {
            self::attempt(fn () => $this->recordIncompleteRollback());
        }
    }

    /** The retry may take what has remained for the whole effect, so its confirmation must report this attempt. */
    private function recordIncompleteRollback(): void
    {
        $this->locateMarks();
        $this->insert($this->idEndingIn('-no-rollback'));
        ($this->query)('SELECT 1 FROM DUAL WHERE @@autocommit = 0') === [] || ($this->query)('COMMIT');
    }

    /** After the transaction has ended under the work: whether by a commit, rather than by a rollback. */
    public function hasCommittedEarly(): bool
    {
        $this->locateMarks();
        return $this->key !== null && !$this->usesCursor && $this->readMark()['isUnfinished'];
    }

    /**
     * Reads the mark back, and throws unless its work is complete. Beside an error status, the headers open a review.
     *
     * @return array<string, string>
     */
    private function confirmation(): array
    {
        $mark = $this->readMark();
        if (!$mark['exists']) {
            throw new \RuntimeException('hookonce: the mark is missing after the commit');
        }
        if ($mark['isUnfinished']) {
            $delete = "DELETE FROM $this->name WHERE id";
            throw new \RuntimeException("hookonce: an attempt has committed part of this event's work and has not "
                . "finished. Check its rows. To run the work again: $delete LIKE '" . substr($this->key, 0, 53) . "%'. "
                . "To accept the rows as they are: $delete = '{$this->idEndingIn('-unfinished')}'");
        }
        if ($mark['hasLeftWrites']) {
            $this->flag('no-rollback');
            $this->flag('incomplete-rollback');
        }
        return ['Hookonce-Applied' => $this->key, 'Hookonce-Library' => $this->library()];
    }

    /**
     * After finish() has thrown: the confirmation if the work is committed all the same, and otherwise nothing.
     *
     * @return array<string, string>
     */
    public function confirmationIfMarked(): array
    {
        try {
            return $this->key === null ? [] : $this->confirmation();
        } catch (\Throwable) {
            return [];
        }
    }

    /** Adds a flag to Hookonce-Library. */
    public function flag(string $flag): void
    {
        $this->hasFlag($flag) || $this->library[] = $flag;
    }

    public function hasFlag(string $flag): bool
    {
        return in_array($flag, $this->library, true);
    }

    public function hasKey(): bool
    {
        return $this->key !== null;
    }

    private function library(): string
    {
        $this->call?->isRepeated && $this->flag('second-call');
        return implode('; ', $this->library);
    }

    /** @return array{exists: bool, isUnfinished: bool, hasLeftWrites: bool} */
    private function readMark(): array
    {
        $ids = array_map([$this, 'idEndingIn'], ['', '-unfinished', '-finished', '-no-rollback']);
        $rows = ($this->query)("SELECT id FROM $this->table WHERE id IN ('" . implode("', '", $ids) . "')");
        $isStored = fn (string $id): bool => in_array([$id], $rows, true);
        [$exists, $hasBegun, $hasFinished, $hasLeftWrites] = array_map($isStored, $ids);
        return ['exists' => $exists, 'isUnfinished' => $hasBegun && !$hasFinished, 'hasLeftWrites' => $hasLeftWrites];
    }

    private function reportPermanentWrites(): void
    {
        if (!$this->hasFlag('no-rollback') && $this->hasPermanentWrites()) {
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

    /** A duplicate must ask too: in such a table, another attempt may be about to delete the mark. */
    private function marksArePermanent(): bool
    {
        $name = trim($this->name, '`');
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
