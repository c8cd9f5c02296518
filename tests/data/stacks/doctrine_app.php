<?php

// A script with Doctrine, and with php_route.php and once.php beside it. With ORM set, once() gets the entity manager.

use Doctrine\DBAL\Connection;
use Doctrine\ORM\EntityManager;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\Response;

require 'Symfony/Component/HttpFoundation/autoload.php';
require 'doctrine_model.php';
require 'once.php';
require 'php_route.php';

class Database
{
    private Connection $connection;
    /** Even without hookonce, flush() fails inside a transaction that was begun with SQL. */
    private bool $hasSentBegin = false;

    public function __construct(private Connection|EntityManager $db)
    {
        $this->connection = $db instanceof Connection ? $db : $db->getConnection();
    }

    public function run(string $sql): void
    {
        $this->connection->executeStatement($sql);
        $this->hasSentBegin = $this->hasSentBegin || preg_match('/BEGIN|START/i', $sql);
    }

    public function insert(string $name): void
    {
        if ($this->db instanceof Connection || $this->hasSentBegin) {
            $this->connection->insert('orders', ['session_id' => $name]);
        } else {
            $this->db->persist(new Order($name));
            $this->db->flush();
        }
    }

    public function invalid(string $name): void
    {
        ignoring_errors(fn () => $this->db->persist(new Order($name, isValid: false)));
    }

    public function nested(Closure $block): void
    {
        $this->connection->transactional($block);
    }

    public function begin(): void
    {
        $this->db->beginTransaction();
    }

    public function __call(string $name, array $arguments): void
    {
        $this->db->$name();
    }
}

record_key();
$url = parse_url(str_replace('sqlite://', 'sqlite://localhost', getenv('APP_DATABASE')));
$manager = entity_manager(match ($url['scheme']) {
    'sqlite' => ['driver' => 'pdo_sqlite', 'path' => $url['path']],
    default => ['driver' => $url['scheme'] === 'mysql' ? 'pdo_mysql' : 'pdo_pgsql', 'dbname' => substr($url['path'], 1)] + $url,
});
$db = getenv('ORM') ? $manager : $manager->getConnection();
$request = Request::createFromGlobals();
$once = fn (callable $work) => Hookonce\once($request, $db, fn (object $handle) => $work(new Database($handle)));
try {
    $response = has_valid_signature() ? new Response('', 204, call_explicitly($once, new Database($db))) : new Response('', 400);
} catch (Throwable $error) {
    error_log((string) $error);
    $response = new Response('', $error instanceof Hookonce\RejectedKey ? $error->getCode() : 500);
}
$response->send();
