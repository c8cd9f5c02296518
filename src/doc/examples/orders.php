<?php

// Records each forwarded Stripe checkout exactly once; see ../forwarding.md.
// Set STRIPE_WEBHOOK_SECRET and PGDATABASE, then: php -S 127.0.0.1:3000 orders.php

declare(strict_types=1);

const TOLERANCE_SECONDS = 300;

// Stripe's SDK can replace this function.
function verified(string $body, string $header, string $secret): bool
{
    if (!preg_match('/^t=(\d{1,12}),/', $header, $time) || abs(time() - (int) $time[1]) > TOLERANCE_SECONDS) {
        return false;
    }
    $expected = 'v1=' . hash_hmac('sha256', "$time[1].$body", $secret);
    return array_filter(explode(',', $header), fn (string $given): bool => hash_equals($expected, $given)) !== [];
}

// After an exception, PDO rolls back when the script ends.
function apply(PDO $db, string $eventId, stdClass $event): void
{
    $db->beginTransaction();
    $once = $db->prepare("SELECT hookonce_once('billing', ?)");
    $once->execute([$eventId]);
    if ($once->fetchColumn() && $event->type === 'checkout.session.completed') {
        $session = $event->data->object;
        $db->prepare('INSERT INTO orders (session_id, amount) VALUES (?, ?)')
            ->execute([$session->id, $session->amount_total]);
    }
    $db->commit();
}

http_response_code(500); // with display_errors, an uncaught exception would respond with 200
$secret = getenv('STRIPE_WEBHOOK_SECRET') ?: throw new RuntimeException('set STRIPE_WEBHOOK_SECRET');
$body = file_get_contents('php://input');
if (!verified($body, $_SERVER['HTTP_STRIPE_SIGNATURE'] ?? '', $secret)) {
    http_response_code(400);
    exit('invalid signature');
}
// Named prepared statements would outlive the transaction on a PgBouncer connection.
$db = new PDO('pgsql:', options: [PDO::ATTR_EMULATE_PREPARES => true]);
apply($db, $_SERVER['HTTP_HOOKONCE_EVENT_ID'] ?? '', json_decode($body, flags: JSON_THROW_ON_ERROR));
http_response_code(204);
