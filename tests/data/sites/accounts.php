<?php

// A route that is right for one event at a time. tests/lib/apps/harm_sites.py describes its habits.

$event = json_decode(file_get_contents('php://stdin'));
$object = $event->data->object;
$db = new PDO('sqlite:site.sqlite');
$db->exec('PRAGMA synchronous = off');

function value(PDO $db, string $sql, string $parameter): mixed
{
    $query = $db->prepare($sql);
    $query->execute([$parameter]);
    return $query->fetchColumn();
}

/** Stands for a slow call of the provider's API. It ends early once the other event is in the table. */
function call_api(PDO $db, string $table, string $other): void
{
    $until = microtime(true) + (float) getenv('API_SECONDS');
    while (microtime(true) < $until && !value($db, "SELECT count(*) FROM $table WHERE event_id = ?", $other)) {
        usleep(20000);
    }
}

if (isset($object->starts_after)) {
    call_api($db, 'reads', $object->starts_after);
}
$credits = value($db, 'SELECT credits FROM accounts WHERE customer = ?', $object->customer);
$db->prepare('INSERT INTO reads VALUES (?)')->execute([$event->id]);
if (isset($object->slower_than)) {
    call_api($db, 'effects', $object->slower_than);
}
if (isset($object->status)) {
    $db->prepare('UPDATE accounts SET status = ? WHERE customer = ?')->execute([$object->status, $object->customer]);
} else {
    $db->prepare('UPDATE accounts SET credits = ? WHERE customer = ?')->execute([$credits + $object->credits, $object->customer]);
}
$db->prepare('INSERT INTO effects VALUES (?)')->execute([$event->id]);
