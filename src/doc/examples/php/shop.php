<?php

// The tutorial's application: records each Stripe checkout in shop.sqlite, exactly once.
// Set STRIPE_WEBHOOK_SECRET and HOOKONCE_SECRET, then: php -S 127.0.0.1:3000 shop.php

declare(strict_types=1);

require __DIR__ . '/once.php';

// Check Stripe's signature, as any webhook route must. A real application uses Stripe's SDK.
$secret = getenv('STRIPE_WEBHOOK_SECRET');
$body = file_get_contents('php://input');
$signatures = explode(',', $_SERVER['HTTP_STRIPE_SIGNATURE'] ?? '');
$time = (int) substr($signatures[0], strlen('t='));
$matches = fn (string $given): bool => hash_equals('v1=' . hash_hmac('sha256', "$time.$body", $secret), $given);
if (!$secret || abs(time() - $time) > 300 || !array_filter($signatures, $matches)) {
    http_response_code(400);
    exit('invalid signature');
}

$event = json_decode($body);
$db = new PDO('sqlite:shop.sqlite');
try {
    $headers = Hookonce\once($_SERVER, $db, function (PDO $tx) use ($event): void {
        if ($event->type === 'checkout.session.completed') {
            $session = $event->data->object;
            $tx->prepare('INSERT INTO orders (session_id, amount) VALUES (?, ?)')
                ->execute([$session->id, $session->amount_total]);
        }
    });
} catch (Exception $error) { // once() has rolled back, and set an error status.
    exit($error->getMessage()); // hookonce shows the start of the response as the cause.
}
foreach ($headers as $name => $value) {
    header("$name: $value"); // These confirm the commit to hookonce.
}
