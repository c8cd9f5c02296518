<?php

/**
 * Applies each webhook that hookonce forwards exactly once. For PHP 8 with PDO, mysqli or Doctrine,
 * on MySQL, MariaDB, SQLite or PostgreSQL.
 *
 * Run webhook_marks.sql, and call once() after the route has checked the provider's signature:
 *
 *     $headers = Hookonce\once($_SERVER, $pdo, function (PDO $tx) use ($event): void {
 *         // your statements, on $tx
 *     });
 *     foreach ($headers as $name => $value) {
 *         header("$name: $value");
 *     }
 *
 * Keep the marks forever, or for twice the forward's idempotency_window if you set one.
 */

declare(strict_types=1);

namespace Hookonce;

/**
 * Runs the work in one transaction with the forward's mark, unless that mark exists already.
 * If the work throws, or has caught a database error other than a duplicate key, it rolls back and throws.
 * With $_SERVER as the request, it sets an error status before it throws.
 *
 * @param array<string, mixed>|object $request $_SERVER, a PSR-7 request or a Symfony request
 * @param callable $work gets $db, or for a PDO a substitute. Doctrine's new and removed entities are flushed.
 * @param ?string $secret overrides the constant and the variable HOOKONCE_SECRET
 * @return array<string, string> the headers for a 2xx response; none if the request is not a forward
 * @throws RejectedKey
 * @throws \LogicException for a second call in one forward's request
 */
function once(
    array|object $request,
    \PDO|\mysqli|\Doctrine\DBAL\Connection|\Doctrine\ORM\EntityManagerInterface $db,
    callable $work,
    #[\SensitiveParameter] ?string $secret = null,
): array {
    try {
        $adapter = match (true) {
            $db instanceof \PDO => new PdoAdapter($db),
            $db instanceof \mysqli => new MysqliAdapter($db),
            $db instanceof \Doctrine\DBAL\Connection => new DbalAdapter($db),
            default => new OrmAdapter($db),
        };
        $library = $db instanceof \mysqli ? 'mysqli' : 'pdo';
        return (new Call(Call::accept($library, $request, $secret), $adapter))->run($work);
    } catch (\Throwable $error) {
        // With display_errors, PHP would respond to an uncaught exception with 200.
        if (is_array($request) && !headers_sent() && http_response_code() < 300) {
            http_response_code($error instanceof RejectedKey ? $error->getCode() : 500);
        }
        throw $error;
    }
}
