<?php

// A route that ignores the method. tests/lib/apps/harm_sites.py describes its checks and its files.

chdir(getenv('SITE'));
require 'once.php';

function header_value(string $name): string
{
    return $_SERVER["HTTP_SVIX_$name"] ?? throw new RuntimeException("no header svix-$name");
}

function is_signed(string $body): bool
{
    $text = header_value('ID') . '.' . header_value('TIMESTAMP') . ".$body";
    $mac = base64_encode(hash_hmac('sha256', $text, base64_decode(substr(getenv('SECRET'), strlen('whsec_'))), true));
    return abs(time() - (int) header_value('TIMESTAMP')) <= 300
        && in_array("v1,$mac", explode(' ', header_value('SIGNATURE')), true);
}

$body = file_get_contents('php://input');
$id = json_decode($body)->id ?? 'nothing';
$fault = explode(' ', file_get_contents('fault'))[0];
if (getenv('CHECKS') === 'token' && !str_contains($_SERVER['REQUEST_URI'], getenv('TOKEN'))) {
    return http_response_code(403);
}
if (getenv('CHECKS') === 'event-token' && ($_GET['token'] ?? '') !== md5(getenv('TOKEN') . $id)) {
    return;
}
file_put_contents('runs', "$id\n", FILE_APPEND);
if (getenv('CHECKS') === 'signature' && !is_signed($body)) {
    return http_response_code(400);
}
if ($fault === 'bug') {
    return http_response_code(500);
}
if ($fault === 'not-ready') {
    exit('1');
}
ini_set('display_errors', $fault === 'error-page' ? '1' : '0'); // PHP then responds to an exception with 200
$db = new PDO($fault === 'error-page' ? 'sqlite:missing/site.sqlite' : 'sqlite:site.sqlite');
$db->exec('PRAGMA synchronous = off');
$headers = Hookonce\once($_SERVER, $db, function (PDO $tx) use ($id): void {
    $tx->prepare('INSERT INTO effects VALUES (?)')->execute([$id]);
});
foreach ($headers as $name => $value) {
    header("$name: $value");
}
echo getenv('SUCCESS_TEXT');
