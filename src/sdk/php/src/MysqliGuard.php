<?php

declare(strict_types=1);

namespace Hookonce;

/**
 * @internal Notices the mysqli calls of the work that fail. mysqli has no hook for that, but it can report each error
 * as a warning, which reaches an error handler even from a silenced call. So while the work runs, this class sets that
 * report mode, and its handler raises the exceptions. A warning does not name its connection, so all of them count.
 */
final class MysqliGuard
{
    /** The server's error for a statement that would end an XA transaction, or that follows a deadlock in one. */
    public const REFUSED_IN_XA = 1399;
    public const OWN_TRANSACTION = 'the work must not begin, commit or roll back a transaction, or commit implicitly; '
        . 'return to commit, throw to roll back, and use a savepoint to undo a part';
    /** The work may ignore a duplicate key. Number 0 is a report of MYSQLI_REPORT_INDEX. */
    private const HARMLESS = [1062, 0];
    /**
     * The groups are the SQLSTATE, the error's number and its text. With html_errors, a link may precede them.
     * A warning begins with the name of the running function, which during foreach is the application's own.
     */
    private const WARNING = '~^.*?\(.*?: \((\w{5})/(\d+)\): (.*)~s';

    /** True while the work runs. */
    public bool $isActive = false;
    /** Whether the server has refused to let the work end the transaction. */
    public bool $hasRefusedToEnd = false;
    /** Why the attempt must roll back. */
    private ?string $failure = null;
    /** The application's report mode; null unless this class has replaced it. */
    private ?int $mode = null;
    /** @var ?callable the application's error handler */
    private $handler = null;
    /** The levels for which that handler is registered. */
    private int $levels = 0;

    public function start(): void
    {
        $this->mode = (new \mysqli_driver())->report_mode;
        mysqli_report($this->warningMode());
        $this->handler = set_error_handler(null);
        restore_error_handler();
        $this->levels = $this->handler === null ? 0 : ErrorMask::ofCurrentHandler();
        set_error_handler($this);
        $this->isActive = true;
    }

    /** Restores the report mode and the error handler, except where the work has set its own. It may be repeated. */
    public function stop(): void
    {
        if ($this->mode === null) {
            return;
        }
        $hasMode = (new \mysqli_driver())->report_mode === $this->warningMode();
        $hasHandler = set_error_handler(null) === $this;
        restore_error_handler();
        $hasMode && mysqli_report($this->mode);
        $hasHandler && restore_error_handler();
        if (!$hasMode || !$hasHandler) {
            $this->failure ??= 'the work has called mysqli_report() or changed the error handler, '
                . 'which hides database errors; do that before once()';
        }
        [$this->mode, $this->isActive] = [null, false];
    }

    /** Returns why the work that has returned must roll back, or null. */
    public function fault(): ?string
    {
        return $this->failure;
    }

    /** The error handler. It returns false to leave the error to PHP. */
    public function __invoke(int $level, string $message, string $file = '', int $line = 0): bool
    {
        if ($this->isActive && $level === E_WARNING && preg_match(self::WARNING, $message, $parts)) {
            [, $state, $number, $text] = $parts;
            $error = self::exception($state, (int) $number, $text);
            in_array($error->getCode(), self::HARMLESS, true) || $this->fail($error);
            // From here on, the work gets what the application's report mode gives it.
            if ($error->getCode() !== 0 && !($this->mode & MYSQLI_REPORT_ERROR)) {
                return true;
            }
            if ($this->mode & MYSQLI_REPORT_STRICT) {
                throw $error;
            }
        }
        return ($this->levels & $level) !== 0 && ($this->handler)($level, $message, $file, $line) !== false;
    }

    /** Throws in every report mode, because whatever the work did next would be rolled back, or repeated by the retry. */
    private function fail(\mysqli_sql_exception $error): void
    {
        if ($error->getCode() === self::REFUSED_IN_XA && $this->failure === null) {
            [$this->failure, $this->hasRefusedToEnd] = [self::OWN_TRANSACTION, true];
            throw new \LogicException("hookonce: $this->failure"); // A log would begin with a previous exception.
        }
        $this->failure ??= "the work has caught a database error: {$error->getMessage()}";
        $isLost = in_array($error->getCode(), ConnectionLost::MYSQL_ERRORS, true);
        throw $isLost ? new ConnectionLost($error->getMessage(), 0, $error) : $error;
    }

    private function warningMode(): int
    {
        return MYSQLI_REPORT_ERROR | ($this->mode & MYSQLI_REPORT_INDEX);
    }

    /** The exception that mysqli itself would have thrown. */
    private static function exception(string $state, int $number, string $text): \mysqli_sql_exception
    {
        $isHtml = in_array(strtolower(ini_get('html_errors')), ['1', 'on', 'yes', 'true'], true);
        $error = new \mysqli_sql_exception($isHtml ? htmlspecialchars_decode($text, ENT_QUOTES) : $text, $number);
        $property = new \ReflectionProperty($error, 'sqlstate');
        PHP_VERSION_ID < 80100 && $property->setAccessible(true);
        $property->setValue($error, $state);
        return $error;
    }
}
