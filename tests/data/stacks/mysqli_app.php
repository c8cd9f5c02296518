<?php

// A script with php_route.php and once.php beside it. With PROCEDURAL, it calls mysqli's functions, ignores what they
// return, and has a persistent connection with autocommit off around once().

require 'once.php';
require 'php_route.php';

function settings(): array
{
    return [getenv('PROCEDURAL') ? 'p:127.0.0.1' : '127.0.0.1', getenv('APP_USER'), '', 'app', (int) getenv('APP_DATABASE_PORT')];
}

class Database
{
    private array $rows = [];

    public function __construct(private mysqli $db, private bool $isWork)
    {
    }

    public function run(string $sql): void
    {
        getenv('PROCEDURAL') ? mysqli_query($this->db, $sql) : $this->db->query($sql);
    }

    public function stream(string $sql): void
    {
        ini_set('display_errors', '0'); // A printed warning would fail the work by itself.
        foreach ($this->db->query($sql, MYSQLI_USE_RESULT) as $row) {
            $this->rows[] = $row;
        }
    }

    public function reconnect(): void
    {
        $this->db->real_connect(...settings());
    }

    public function insert(string $name): void
    {
        $sql = 'INSERT INTO orders (session_id) VALUES (?)';
        if (getenv('PROCEDURAL')) {
            $statement = mysqli_prepare($this->db, $sql);
            mysqli_stmt_bind_param($statement, 's', $name);
            mysqli_stmt_execute($statement);
        } else {
            $this->db->prepare($sql)->execute([$name]);
        }
    }

    /** Inside the work, a savepoint takes the place of a transaction, as the guide advises. */
    public function begin(): void
    {
        $this->isWork ? $this->db->savepoint('block') : $this->db->begin_transaction();
    }

    public function commit(): void
    {
        $this->isWork || $this->db->commit();
    }

    public function rollBack(): void
    {
        $this->isWork ? $this->run('ROLLBACK TO SAVEPOINT block') : $this->db->rollback();
    }

    public function nested(Closure $block): void
    {
        $this->begin();
        try {
            $block();
        } catch (Exception $error) {
            $this->rollBack();
            throw $error;
        }
        $this->commit();
    }

    public function close(): void
    {
        $this->db->close();
    }
}

record_key();
throw_for_warnings();
if (!has_valid_signature()) {
    return http_response_code(400);
}
getenv('PROCEDURAL') && mysqli_report(MYSQLI_REPORT_OFF);
$db = new mysqli(...settings());
getenv('PROCEDURAL') && !isset(event_object()->plain) && mysqli_autocommit($db, false);
$once = fn (callable $work) => Hookonce\once($_SERVER, $db, fn (mysqli $tx) => $work(new Database($tx, isWork: true)));
$headers = call_explicitly($once, new Database($db, isWork: false));
http_response_code(200); // Also after a second call whose exception was caught.
foreach ($headers as $name => $value) {
    header("$name: $value");
}
