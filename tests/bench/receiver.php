<?php
// The hand-written receiver of apache.py. It verifies a Stripe event, and writes the same four rows as hookonce's
// built-in handler in one transaction. PHP-FPM sets DATABASE, STRIPE_WEBHOOK_SECRET and PERSISTENT.

const TOLERANCE_SECONDS = 300;

function verified(string $body, string $header): bool
{
    return preg_match('/^t=(\d+),v1=(\w+)/', $header, $parts)
        && abs(time() - (int) $parts[1]) <= TOLERANCE_SECONDS
        && hash_equals(hash_hmac('sha256', "$parts[1].$body", getenv('STRIPE_WEBHOOK_SECRET')), $parts[2]);
}

/** Returns whether the statement wrote a row. */
function write(PDO $db, string $sql, mixed ...$values): bool
{
    $statement = $db->prepare($sql);
    $statement->execute($values);
    return $statement->rowCount() > 0;
}

function book(PDO $db, string $eventId, object $invoice): void
{
    write($db, "INSERT INTO invoices (id, customer_id, status, amount_paid, paid_at, currency, livemode)
                VALUES (?, ?, 'paid', ?, now(), ?, ?)
                ON CONFLICT (id) DO UPDATE SET status = 'paid', amount_paid = excluded.amount_paid",
        $invoice->id, $invoice->customer, $invoice->amount_paid, $invoice->currency, (int) $invoice->livemode);
    $booked = write($db, "INSERT INTO ledger_entries (invoice_id, kind, amount, currency, event_id)
                          VALUES (?, 'payment', ?, ?, ?) ON CONFLICT DO NOTHING",
        $invoice->id, $invoice->amount_paid, $invoice->currency, $eventId);
    if ($booked) {
        $message = ['invoice_id' => $invoice->id, 'amount' => $invoice->amount_paid, 'currency' => $invoice->currency];
        write($db, "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, idempotency_key)
                    VALUES ('Invoice', ?, 'InvoicePaymentBooked', ?, ?)",
            $invoice->id, json_encode($message), "webhook:$eventId:InvoicePaymentBooked");
    }
}

$body = file_get_contents('php://input');
if (!verified($body, $_SERVER['HTTP_STRIPE_SIGNATURE'] ?? '')) {
    http_response_code(400);
    exit;
}
$event = json_decode($body, flags: JSON_THROW_ON_ERROR);
$db = new PDO('pgsql:' . getenv('DATABASE'), options: [
    PDO::ATTR_PERSISTENT => (bool) getenv('PERSISTENT'),
    PDO::PGSQL_ATTR_DISABLE_PREPARES => true, // one round trip for each statement instead of three
]);
$db->beginTransaction();
$isNew = write($db, "INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, livemode, outcome, processed_at)
                     VALUES ('stripe', 'billing', ?, ?, ?, ?, 'processed', now()) ON CONFLICT DO NOTHING",
    $event->id, $event->type, $body, (int) $event->livemode);
if ($isNew) {
    book($db, $event->id, $event->data->object);
}
$db->commit();
echo 'ok';
