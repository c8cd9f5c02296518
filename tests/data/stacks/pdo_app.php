<?php

// A script with php_route.php and once.php beside it, and OncePDO.php unless it uses the explicit function.

require 'once.php';
file_exists('OncePDO.php') && require 'OncePDO.php';
require 'php_route.php';

function connect(): PDO
{
    $errorMode = getenv('SILENT') ? PDO::ERRMODE_SILENT : PDO::ERRMODE_EXCEPTION;
    $class = file_exists('OncePDO.php') ? Hookonce\OncePDO::class : PDO::class;
    return new $class(getenv('APP_DSN'), getenv('APP_USER'), options: [PDO::ATTR_ERRMODE => $errorMode]);
}

class Database
{
    private array $rows = [];

    public function __construct(private PDO $pdo)
    {
    }

    public function run(string $sql): void
    {
        getenv('SILENT') ? $this->pdo->query($sql) : $this->pdo->prepare($sql)->execute();
    }

    public function stream(string $sql): void
    {
        $this->pdo->setAttribute(PDO::MYSQL_ATTR_USE_BUFFERED_QUERY, false);
        foreach ($this->pdo->query($sql) as $row) {
            $this->rows[] = $row;
        }
    }

    public function begin(): void
    {
        $this->pdo->inTransaction() || $this->pdo->beginTransaction();
    }

    public function insert(string $name): void
    {
        $this->run(order($name));
    }

    public function nested(Closure $block): void
    {
        $this->pdo->beginTransaction();
        try {
            $block();
        } catch (Exception $error) {
            $this->pdo->rollBack();
            throw $error;
        }
        $this->pdo->commit();
    }

    public function __call(string $name, array $arguments): void
    {
        $name === 'reconnect' ? $this->pdo = connect() : $this->pdo->$name();
    }
}

record_key();
throw_for_warnings();
$db = connect();
$once = fn (callable $work) => Hookonce\once($_SERVER, $db, fn (PDO $tx) => $work(new Database($tx)));
if (!file_exists('OncePDO.php')) {
    if (!has_valid_signature()) {
        return http_response_code(400);
    }
    $headers = call_explicitly($once, new Database($db));
    http_response_code(200); // Also after a second call whose exception was caught.
    foreach ($headers as $name => $value) {
        header("$name: $value");
    }
    return;
}
if (file_get_contents(app_file('mode')) === 'early output') {
    printf('%100000s', 'x');
}
try {
    $db->applyOnce(function () use ($db, $once): void {
        $status = work(new Database($db));
        call_again($once, new Database($db));
        isset(event_object()->second) && http_response_code($status);
        $status === 200 || http_response_code($status);
        echo 'from the route';
    }, exitIsSuccess: file_exists(app_file('exit is success')));
} catch (DomainException) {
    header('HTTP/1.1 200 OK');
}
