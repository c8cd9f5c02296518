<?php

declare(strict_types=1);

namespace Hookonce;

/**
 * @internal Finds out for which levels the application's error handler is registered. PHP has no function for that,
 * and error_reporting() is a different mask. So a stand-in takes the handler's place, and sees which errors reach it.
 */
final class ErrorMask
{
    /** These would end the script, so they cannot be tried, and count as handled. */
    private const FATAL = E_USER_ERROR | E_RECOVERABLE_ERROR;

    private int $levels = self::FATAL;

    /** The application must have a handler. It is not called, and stays registered as it was. */
    public static function ofCurrentHandler(): int
    {
        $mask = new self();
        $lastError = error_get_last();
        $mask->standIn();
        try {
            self::raiseEachLevel();
        } finally {
            restore_error_handler();
        }
        error_get_last() === $lastError || error_clear_last();
        return $mask->levels;
    }

    /**
     * Unsetting a handler leaves its mask in force. If the handler is unset during an error, PHP then reinstalls the
     * one that has just run, which so gets that mask.
     */
    private function standIn(): void
    {
        $hasMask = false;
        set_error_handler(function (int $level) use (&$hasMask): void {
            if ($hasMask) {
                $this->levels |= $level;
                return;
            }
            restore_error_handler();
            set_error_handler(null);
            $hasMask = true;
        });
        trigger_error('hookonce');
    }

    private static function raiseEachLevel(): void
    {
        $pair = [0, 1];
        @hex2bin('0'); // E_WARNING
        @date_default_timezone_set('?'); // E_NOTICE
        @usort($pair, static fn (): bool => false); // E_DEPRECATED
        foreach ([E_USER_WARNING, E_USER_NOTICE, E_USER_DEPRECATED] as $level) {
            @trigger_error('hookonce', $level);
        }
    }
}
