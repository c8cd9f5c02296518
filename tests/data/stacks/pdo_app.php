<?php

// A script with php_route.php beside it, and OncePDO.php or, for the explicit function, once.php.

require file_exists('once.php') ? 'once.php' : 'OncePDO.php';
require 'php_route.php';

function connect(): PDO
{
    $errorMode = getenv('SILENT') ? PDO::ERRMODE_SILENT : PDO::ERRMODE_EXCEPTION;
    $class = function_exists('Hookonce\once') ? PDO::class : Hookonce\OncePDO::class;
    return new $class(getenv('APP_DSN'), getenv('APP_USER'), options: [PDO::ATTR_ERRMODE => $errorMode]);
}

class Database
{
    public function __construct(private PDO $pdo)
    {
    }

    public function run(string $sql): void
    {
        getenv('SILENT') ? $this->pdo->query($sql) : $this->pdo->prepare($sql)->execute();
    }

    public function begin(): void
    {
        $this->pdo->inTransaction() || $this->pdo->beginTransaction();
    }

    public function __call(string $name, array $arguments): void
    {
        $name === 'reconnect' ? $this->pdo = connect() : $this->pdo->$name();
    }
}

function call_once(PDO $db): void
{
    if (!has_valid_signature()) {
        http_response_code(400);
        return;
    }
    $headers = Hookonce\once($_SERVER, $db, fn (PDO $tx) => work(new Database($tx)));
    foreach ($headers as $name => $value) {
        header("$name: $value");
    }
}

record_key();
$db = connect();
if (function_exists('Hookonce\once')) {
    return call_once($db);
}
if (file_get_contents(app_file('mode')) === 'early output') {
    printf('%100000s', 'x');
}
try {
    $db->applyOnce(function () use ($db): void {
        $status = work(new Database($db));
        $status === 200 || http_response_code($status);
        echo 'from the route';
    }, exitIsSuccess: file_exists(app_file('exit is success')));
} catch (DomainException) {
    header('HTTP/1.1 200 OK');
}
