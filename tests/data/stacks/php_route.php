<?php

// The route that the PHP applications share. tests/lib/apps/stack_apps.py and php_apps.py describe its modes,
// and stack_behaviours.py the steps that an event may bring.

function app_file(string $name): string
{
    return getenv('APP_DIRECTORY') . "/$name";
}

function record_key(): void
{
    file_put_contents(app_file('keys'), ($_SERVER['HTTP_HOOKONCE_KEY'] ?? 'None') . "\n", FILE_APPEND);
}

/** True also without STRIPE_WEBHOOK_SECRET. */
function has_valid_signature(): bool
{
    $secret = getenv('STRIPE_WEBHOOK_SECRET');
    $elements = explode(',', $_SERVER['HTTP_STRIPE_SIGNATURE'] ?? '');
    $signed = substr($elements[0], strlen('t=')) . '.' . file_get_contents('php://input');
    return !$secret || in_array('v1=' . hash_hmac('sha256', $signed, $secret), $elements, true);
}

function order(string $id): string
{
    return "INSERT INTO orders (session_id) VALUES ('$id')";
}

function ignoring_errors(callable $call): void
{
    try {
        $call();
    } catch (Exception) {
    }
}

/** Registers the error handler that the step "deprecation" expects. */
function throw_for_warnings(): void
{
    if (in_array(['deprecation'], event_object()->steps ?? [], true)) {
        error_reporting(E_ALL);
        ini_set('display_errors', '0');
        set_error_handler(fn (int $level, string $text) => throw new ErrorException($text), E_ALL & ~E_DEPRECATED);
    }
}

function event_object(): object
{
    return json_decode(file_get_contents('php://input'))->data->object;
}

/** Returns the mode to continue in. */
function stall(): string
{
    touch(app_file('stalled'));
    while (($mode = file_get_contents(app_file('stalled'))) === '') {
        usleep(10000);
    }
    return $mode;
}

class RollBackBlock extends Exception
{
}

/** For the steps that the stack has, $db also has insert(), nested(), invalid(), close() and afterCommit(). */
function run_steps(object $db, array $steps): void
{
    foreach ($steps as $step) {
        $argument = $step[1] ?? null;
        $inner = fn () => run_steps($db, $argument);
        match ($step[0]) {
            'insert' => $db->insert($argument),
            'sql' => $db->run($argument),
            'raise' => end_in('raise'),
            'catch' => ignoring_errors($inner),
            'nested' => run_block($db, $inner),
            'rollback' => throw new RollBackBlock(),
            'invalid' => $db->invalid($argument),
            'sleep' => usleep($argument * 1000),
            'stall' => end_in(stall()),
            'close' => $db->close(),
            'after commit' => $db->afterCommit($inner),
            'stream' => $db->stream($argument),
            'reconnect' => $db->reconnect(),
            'deprecation' => trim(null),
            'exit' => exit,
        };
    }
}

function run_block(object $db, Closure $block): void
{
    try {
        $db->nested($block);
    } catch (RollBackBlock) {
    }
}

/** $once runs a function in the library's explicit call, passes it a $db, and returns the headers. */
function call_explicitly(callable $once, object $plain): array
{
    isset(event_object()->plain) ? work($plain) : $headers = $once(work(...));
    return call_again($once, $plain, $headers ?? []);
}

function call_again(callable $once, object $plain, array $headers = []): array
{
    $event = event_object();
    $second = fn (object $db) => run_steps($db, $event->second ?? []);
    if (!isset($event->second) || isset($event->plain)) {
        $second($plain);
        return $headers;
    }
    try {
        return $once($second);
    } catch (LogicException $error) {
        return isset($event->ignore_second) ? $headers : throw $error;
    }
}

/** $db has the stack's own way to run(), begin(), commit(), rollBack() and reconnect(). Returns the status. */
function work(object $db): int
{
    if (!has_valid_signature()) {
        return 400;
    }
    if (isset(event_object()->steps)) {
        run_steps($db, event_object()->steps);
        return 201;
    }
    $mode = file_get_contents(app_file('mode'));
    $id = event_object()->id;
    if (str_starts_with($mode, 'sql ')) {
        foreach (explode('; ', substr($mode, 4)) as $sql) {
            ignoring_errors(fn () => $db->run($sql));
        }
    }
    if (in_array($mode, ['duplicate', 'nested', 'swallow nested'])) {
        $db->begin();
        $sql = ['duplicate' => 'INSERT INTO customers VALUES (1)', 'nested' => order('undone')][$mode] ?? 'SELECT no';
        ignoring_errors(fn () => $db->run($sql));
        $db->rollBack();
    }
    if ($mode === 'or rollback') {
        ignoring_errors(fn () => $db->run('INSERT OR ROLLBACK INTO customers VALUES (1)'));
        $db->run(order($id));
    }
    if ($mode === 'reconnect') {
        ignoring_errors($db->reconnect(...));
    }
    if (str_starts_with($mode, 'swallow')) {
        $mode === 'swallow' && ignoring_errors(fn () => $db->run('INSERT INTO orders (session_id) VALUES (NULL)'));
        return 201;
    }
    $db->begin();
    $db->run(order($id));
    $mode === 'abandon' || $db->commit();
    if ($mode === 'stall') {
        $mode = stall();
    }
    if (str_starts_with($mode, 'truncate')) {
        $db->run('TRUNCATE TABLE scratch');
        $mode = $mode === 'truncate' ? 'raise' : '';
    }
    if (str_starts_with($mode, 'then ')) {
        ignoring_errors(fn () => $db->run(substr($mode, 5)));
    }
    return end_in($mode);
}

function end_in(string $mode): int
{
    if (preg_match('/^(.*), (Status: .*)$/', $mode, $words)) {
        header($words[2]);
        $mode = $words[1];
    }
    if (preg_match('/^(exit|fatal) (\d+)$/', $mode, $words)) {
        http_response_code((int) $words[2]);
        $mode = $words[1];
    }
    return match ($mode) {
        'raise' => throw new RuntimeException($mode),
        'rescued' => throw new DomainException($mode),
        'die', 'exit' => exit(str_repeat('from the route', 1000)),
        'fatal' => strlen(str_repeat('x', 1 << 30)),
        'echo' => printf('%100000s', 'x') ? 201 : 0,
        default => (int) $mode ?: 201,
    };
}
