<?php

// A route that is right for one event at a time. tests/lib/harm_sites.py describes its habits.

chdir(getenv('SITE'));
$event = json_decode(file_get_contents('php://input'));
$object = $event->data->object;
$db = new PDO('sqlite:site.sqlite');
$db->exec('PRAGMA synchronous = off');

function value(PDO $db, string $sql, string $parameter): mixed
{
    $query = $db->prepare($sql);
    $query->execute([$parameter]);
    return $query->fetchColumn();
}

/** Stands for a slow call of the provider's API. It ends early once another event has overtaken it. */
function call_api(PDO $db, string $overtaker): void
{
    $until = microtime(true) + (float) getenv('API_SECONDS');
    while (microtime(true) < $until && !value($db, 'SELECT count(*) FROM effects WHERE event_id = ?', $overtaker)) {
        usleep(20000);
    }
}

$credits = value($db, 'SELECT credits FROM accounts WHERE customer = ?', $object->customer);
if (isset($object->slower_than)) {
    call_api($db, $object->slower_than);
}
if (isset($object->status)) {
    $db->prepare('UPDATE accounts SET status = ? WHERE customer = ?')->execute([$object->status, $object->customer]);
} else {
    $db->prepare('UPDATE accounts SET credits = ? WHERE customer = ?')->execute([$credits + $object->credits, $object->customer]);
}
$db->prepare('INSERT INTO effects VALUES (?)')->execute([$event->id]);
