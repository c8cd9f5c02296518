<?php

// A script with OncePDO.php and php_route.php beside it.

require 'OncePDO.php';
require 'php_route.php';

function connect(): Hookonce\OncePDO
{
    $errorMode = getenv('SILENT') ? PDO::ERRMODE_SILENT : PDO::ERRMODE_EXCEPTION;
    return new Hookonce\OncePDO(getenv('APP_DSN'), getenv('APP_USER'), options: [PDO::ATTR_ERRMODE => $errorMode]);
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

record_key();
$db = connect();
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
