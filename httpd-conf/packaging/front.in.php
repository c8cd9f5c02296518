<?php

// hookonce's front: keeps your shop working when hookonce does not. It needs PHP 7.4 or later.

// The shop may have functions with the same names.
namespace Hookonce\Front;

const WAIT_SECONDS = 10; // longer than hookonce waits for its database
const CONNECT_SECONDS = 2;

// These lines come first, so that the provider retries if the rest of this file is cut off.
http_response_code(503);
main();
require $_SERVER['SCRIPT_FILENAME']; // outside any function, because the shop's variables must be global

// Put this file in the document root, as hookonce-front.php. There is nothing to edit in it. The rule
// from the guide "Keep your route's URL" sends the provider's POST here, and the front offers it to
// hookonce. One of three things happens:
//
//   hookonce accepts it       The provider gets hookonce's response. hookonce forwards the event to the shop.
//   hookonce does not take it Your shop's script runs with the same request, as it would without hookonce.
//   hookonce stays silent     The provider gets 503, and retries. The shop does not run, because hookonce
//                             may still forward the event.
//
// The rule sets two variables:
//
//   HOOKONCE_SHOP      The path of the shop's route, or of its script.
//   HOOKONCE_ENDPOINT  The path of hookonce's endpoint, for which the front starts hookonce itself. Or the
//                      endpoint's URL, to which the front sends a request, unless it names hookonce.php.

// Either responds to the request and exits, or prepares $_SERVER for the shop's script.
function main(): void
{
    if (!came_through_rule()) {
        http_response_code(404);
        exit;
    }
    if (setting('HOOKONCE_SHOP') === '') { // the request's own path must never choose a script
        header('Hookonce-Front: no_variables');
        write_log("PHP does not get the rule's variables, as under suEXEC, so the shop gets no notifications");
        http_response_code(404);
        exit;
    }
    $body = (string) file_get_contents('php://input');
    $script = find_shop_script(setting('HOOKONCE_SHOP'));
    if (strpos($body, 'hookonce-url-check=') === 0) {
        if ($script !== null && isset($_SERVER['HTTP_HOOKONCE_BYPASS'])) { // a test of the way to the shop
            if (!is_named_by_url($script)) {
                header('Hookonce-Front: skips_rewrite');
            }
            prepare_shop($script);
            return;
        }
        respond_to_check($body, $script);
    }
    try {
        $response = offer($body);
        if ($response === null) {
            give_up('hookonce has not responded in time');
        }
        // hookonce selftest sends invalid requests on purpose, and they are not for the shop.
        if (is_acceptance($response) || isset($_SERVER['HTTP_HOOKONCE_TEST_SIGNATURE'])) {
            relay($response);
        }
        $reason = "status $response[status]";
    } catch (\Throwable $error) { // also for a function that the host has disabled
        $reason = $error->getMessage();
    }
    if ($script === null) {
        give_up("hookonce did not take a request ($reason), and HOOKONCE_SHOP leads to no script");
    }
    write_log("hookonce did not take a request ($reason), so the shop gets it directly");
    prepare_shop($script);
}

// Returns a variable of the rule. A request cannot set one, because its headers get the prefix HTTP_.
// Apache adds REDIRECT_ with each internal redirect.
function setting(string $name): string
{
    return $_SERVER[$name] ?? $_SERVER["REDIRECT_$name"] ?? $_SERVER["REDIRECT_REDIRECT_$name"] ?? '';
}

// Rules out a request for this file's own URL, and an offer that has come back.
function came_through_rule(): bool
{
    return stripos(requested_path(), basename(__FILE__)) === false && !isset($_SERVER['HTTP_HOOKONCE_FRONT']);
}

function requested_path(): string
{
    return rawurldecode(explode('?', $_SERVER['REQUEST_URI'] ?? '')[0]);
}

function write_log(string $message): void
{
    if (function_exists('error_log')) {
        error_log("hookonce-front.php: $message");
    }
}

// --- Responding to the provider

// A 2xx alone proves nothing, because many sites give it for any URL.
function is_acceptance(array $response): bool
{
    $mark = '/^(Hookonce-Outcome:|Cache-Control:(.*,)?\s*hookonce\s*([=,]|$))/i';
    return intdiv($response['status'], 100) === 2 && preg_grep($mark, $response['headers']);
}

// Sends hookonce's response, and exits.
function relay(array $response): void
{
    $ownHeaders = '/^(Connection|Content-Length|Date|Keep-Alive|Server|Transfer-Encoding|Upgrade):/i';
    foreach (preg_grep($ownHeaders, $response['headers'], PREG_GREP_INVERT) as $line) {
        header($line);
    }
    http_response_code($response['status']);
    exit($response['body']);
}

// Asks the provider to retry, and exits.
function give_up(string $reason): void
{
    write_log("$reason, so the provider must retry");
    http_response_code(503);
    exit;
}

// Responds to hookonce's test of the rule, and exits. The header Hookonce-Front has the error with which
// hookonce has rejected the test, or else what has gone wrong on the way.
function respond_to_check(string $body, ?string $script): void
{
    try {
        $response = offer($body);
        if ($script === null) {
            $result = 'no_script';
        } elseif ($response === null) {
            $result = 'no_response';
        } elseif (starts_responder() && strpos($response['body'], '"not_configured"') !== false) {
            $result = 'no_configuration';
        } elseif (preg_match('/^\{"error":"(\w+)"\}$/', $response['body'], $rejection)) {
            header("Hookonce-Front: $rejection[1]");
            relay($response);
        } else {
            $result = "status $response[status]";
        }
    } catch (\Throwable $error) { // anybody can send the test, so the details go only to the log
        write_log($error->getMessage());
        $result = starts_responder() ? 'no_program' : "see PHP's error log";
    }
    header("Hookonce-Front: $result");
    http_response_code(503);
    exit;
}

// --- Running the shop

// Returns the script that serves a path: the one that the path names, or else the nearest index.php above it.
function find_shop_script(string $path): ?string
{
    if (preg_match('~^/.*?\.php(?=/|$)~', $path, $named) && is_file(__DIR__ . $named[0])) {
        return $named[0];
    }
    for ($parts = explode('/', rtrim($path, '/')); $parts; array_pop($parts)) {
        $index = implode('/', $parts) . '/index.php';
        if (@is_file(__DIR__ . $index)) {
            return $index;
        }
    }
    return null;
}

// Returns whether the request's path leads to a script without a rewrite rule of the site.
function is_named_by_url(string $script): bool
{
    $path = requested_path();
    return strpos("$path/", "$script/") === 0 || "{$path}index.php" === $script;
}

// Makes the request look as if the web server had started the shop's script.
function prepare_shop(string $script): void
{
    $path = setting('HOOKONCE_SHOP');
    unset($_SERVER['PATH_INFO'], $_SERVER['PATH_TRANSLATED'], $_SERVER['ORIG_PATH_INFO']);
    if (strpos($path, "$script/") === 0) {
        $_SERVER['PATH_INFO'] = substr($path, strlen($script));
    }
    $_SERVER['SCRIPT_NAME'] = $script;
    $_SERVER['SCRIPT_FILENAME'] = __DIR__ . $script;
    $_SERVER['PHP_SELF'] = $script . ($_SERVER['PATH_INFO'] ?? '');
    chdir(dirname($_SERVER['SCRIPT_FILENAME']));
    error_clear_last();
    http_response_code(200);
}

// --- Offering the request to hookonce

// Returns a URL, or the path of an endpoint. A request to hookonce.php would wait for a second PHP worker,
// and a burst leaves none free.
function endpoint(): string
{
    return preg_replace('~^.*/hookonce\.php(?=/)~', '', setting('HOOKONCE_ENDPOINT'));
}

function starts_responder(): bool
{
    return strpos(endpoint(), '/') === 0;
}

// Returns the value of X-Forwarded-For for the offer.
function senders(): string
{
    $earlier = $_SERVER['HTTP_X_FORWARDED_FOR'] ?? '';
    return ($earlier === '' ? '' : "$earlier, ") . ($_SERVER['REMOTE_ADDR'] ?? '');
}

// Returns the response's status, headers and body, or null if hookonce stays silent. Throws if the offer fails.
function offer(string $body): ?array
{
    if (strlen($body) < (int) ($_SERVER['CONTENT_LENGTH'] ?? 0) || ($body === '' && ($_POST || $_FILES))) {
        throw new \RuntimeException('PHP does not have its whole body, as with a multipart form');
    }
    $text = starts_responder() ? offer_to_program(endpoint(), $body) : offer_by_http(endpoint(), $body);
    if ($text === null) {
        return null;
    }
    if (!preg_match('~^(?:HTTP/\S+|Status:) (\d{3})~', $text, $status) || strpos($text, "\r\n\r\n") === false) {
        throw new \RuntimeException('hookonce has ended without a response');
    }
    [$head, $content] = explode("\r\n\r\n", $text, 2);
    if ($status[1] === '504' && strpos($content, '{"error":') !== 0) {
        return null; // a proxy has stopped waiting before the front did
    }
    return ['status' => (int) $status[1], 'headers' => array_slice(explode("\r\n", $head), 1), 'body' => $content];
}

function offer_to_program(string $path, string $body): ?string
{
    $variables = ['PATH_INFO' => $path, 'HTTP_X_FORWARDED_FOR' => senders()] + cgi_variables($body);
    [$process, $input, $output] = start_program(find_program('hookonce.fcgi'), $variables);
    $response = exchange($input, $output, '', $body);
    if ($response !== null) { // a program that hangs would make this wait
        release_program($process);
    }
    return $response;
}

// A socket needs neither the curl extension nor allow_url_fopen.
function offer_by_http(string $endpoint, string $body): ?string
{
    if (!preg_match('~^http(s?)://([^/]+?)(:\d+|)(/.*)$~', $endpoint, $parts)) {
        throw new \RuntimeException('HOOKONCE_ENDPOINT is neither a URL nor a path');
    }
    [, $secure, $host, $port, $target] = $parts;
    [$transport, $usualPort] = $secure ? ['tls', ':443'] : ['tcp', ':80'];
    $socket = @stream_socket_client("$transport://$host" . ($port ?: $usualPort), $code, $error, CONNECT_SECONDS);
    if (!$socket) {
        throw new \RuntimeException("cannot connect to $host$port: " . ($error ?: 'check its certificate'));
    }
    if (($_SERVER['QUERY_STRING'] ?? '') !== '') {
        $target .= "?$_SERVER[QUERY_STRING]";
    }
    $head = ["POST $target HTTP/1.0", "Host: $host$port", 'Content-Length: ' . strlen($body), ...offer_headers()];
    return exchange($socket, $socket, implode("\r\n", $head) . "\r\n\r\n", $body);
}

// Returns the provider's header lines, without those about its own connection or its way through a CDN.
function offer_headers(): array
{
    $omitted = '/^(Accept-Encoding|CDN-Loop|CF-.*|Connection|Content-Length|Expect|Host|Transfer-Encoding)$/i';
    $lines = [];
    foreach (getallheaders() as $name => $value) {
        if (!preg_match($omitted, $name) && strcasecmp($name, 'X-Forwarded-For') !== 0) {
            $lines[] = "$name: $value";
        }
    }
    return [...$lines, 'X-Forwarded-For: ' . senders(), 'Hookonce-Front: 1'];
}

// Writes a request to one stream, and reads the response from another or the same. Returns null after a timeout.
// The body is written in pieces, because a copy of a large one would exceed PHP's memory_limit.
function exchange($input, $output, string $head, string $body): ?string
{
    $piece = $head;
    $taken = 0; // bytes of the body
    $deadline = microtime(true) + WAIT_SECONDS;
    $response = '';
    stream_set_blocking($input, false);
    stream_set_blocking($output, false);
    while (!feof($output) && !is_complete($response)) {
        if (microtime(true) > $deadline) {
            return null;
        }
        if ($piece === '' && $taken < strlen($body)) {
            $piece = substr($body, $taken, 65536);
            $taken += strlen($piece);
        }
        if ($piece === '' && $input !== $output && is_resource($input)) {
            fclose($input); // a program may read to the end of its input
        }
        $readable = [$output];
        $writable = $piece === '' ? [] : [$input];
        $unused = null;
        @stream_select($readable, $writable, $unused, 0, 100000);
        if ($writable) { // writing fails if hookonce rejects the request without reading it
            $written = @fwrite($input, $piece);
            [$piece, $taken] = $written === false ? ['', strlen($body)] : [substr($piece, $written), $taken];
        }
        $response .= @stream_get_contents($output);
    }
    return $response;
}

// A web server may keep the connection open while hookonce works after its response.
function is_complete(string $response): bool
{
    $parts = explode("\r\n\r\n", $response, 2);
    return count($parts) === 2
        && preg_match('/^Content-Length: *(\d+)/mi', $parts[0], $length)
        && strlen($parts[1]) >= $length[1];
}

// @PROGRAMS@: make puts the section "Starting a program" of hookonce.php here.
