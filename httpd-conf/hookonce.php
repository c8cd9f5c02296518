<?php
// For hosts with PHP but no CGI: runs hookonce's programs once per request. Put this file in the
// document root. It finds the programs in ../bin, in cgi-bin, where the archive has them, or in ../cgi-bin.
// Apache also needs the lines under "Hosts without cgi-bin" in hookonce/guides/start/shared-hosting.md.
// The webhook URL is https://example.com/hookonce.php/webhooks/stripe
// The dashboard is   https://example.com/hookonce.php/dashboard/

// With display_errors, PHP would respond to a fatal error with 200, and the provider would not retry.
http_response_code(503);
ob_start(); // a displayed warning would send that status too early

// --- Starting a program. hookonce.php and hookonce-front.php have the same code for this.

function find_program(string $name): string
{
    $usual = __DIR__ . "/cgi-bin/$name";
    foreach ([dirname(__DIR__) . '/bin/' . basename($name), $usual, dirname(__DIR__) . "/cgi-bin/$name"] as $program) {
        if (@file_exists($program)) {
            return $program;
        }
    }
    return $usual;
}

// Returns the variables with which a web server would start a CGI program for this request.
function cgi_variables(string $body): array
{
    $variables = array_filter($_SERVER, 'is_string');
    $variables['GATEWAY_INTERFACE'] = 'CGI/1.1';
    // PHP may have got only a part of the body, or none, so the program needs the sender's own length.
    // Under mod_fcgid, PHP does not know that length either.
    $fcgid = PHP_SAPI == 'cgi-fcgi' && isset($variables['FCGI_ROLE']);
    if (($variables['CONTENT_LENGTH'] ?? '') !== '') {
        $variables += $fcgid ? [] : ['HTTP_CONTENT_LENGTH' => $variables['CONTENT_LENGTH']];
    } elseif ($body !== '' || isset($variables['HTTP_TRANSFER_ENCODING'])) {
        $variables['HTTP_TRANSFER_ENCODING'] = 'chunked'; // the program reads to the end
    } else {
        $variables['CONTENT_LENGTH'] = '0';
    }
    foreach (function_exists('getallheaders') ? getallheaders() : [] as $name => $value) {
        if (strcasecmp($name, 'Authorization') == 0) { // Apache keeps it out of the variables
            $variables['HTTP_AUTHORIZATION'] = $value;
        }
    }
    if (isset($variables['PHP_AUTH_USER'], $variables['PHP_AUTH_PW'])) {
        $login = base64_encode("$variables[PHP_AUTH_USER]:$variables[PHP_AUTH_PW]");
        $variables += ['HTTP_AUTHORIZATION' => "Basic $login"];
    }
    return $variables;
}

// Returns the process, its input and its output.
function start_program(string $program, array $variables): array
{
    if (!@is_executable($program)) {
        throw new \RuntimeException("$program is missing or not executable (chmod 755)");
    }
    if (!function_exists('proc_open')) {
        throw new \RuntimeException('this host does not let PHP run programs (proc_open)');
    }
    $process = @proc_open('exec ' . escapeshellarg($program), [['pipe', 'r'], ['pipe', 'w']], $pipes, '/', $variables);
    if (!$process) {
        throw new \RuntimeException("$program cannot be run");
    }
    return [$process, $pipes[0], $pipes[1]];
}

// Ends a program that has responded. With drain configured, its work continues in the background.
function release_program($process): void
{
    if (function_exists('proc_terminate') && function_exists('proc_close')) {
        proc_terminate($process); // otherwise proc_close would wait for that work
        proc_close($process);
    }
}

// --- Serving the request

// Returns the password file that hookonce/cron has created in the home directory.
function find_users(): string
{
    for ($directory = dirname(__DIR__); $directory != '/'; $directory = dirname($directory))
        if (@is_file("$directory/.hookonce.users"))
            return "$directory/.hookonce.users";
    return dirname(__DIR__) . '/.hookonce.users'; // open_basedir may hide it from PHP
}

// If the site's rewrite rules are turned off for this script, it takes over their redirect to HTTPS.
// hookonce/cron has the same test.
function needs_https(): bool
{
    foreach (['HTTPS', 'HTTP_X_FORWARDED_SSL', 'HTTP_X_FORWARDED_PROTO', 'HTTP_CF_VISITOR'] as $name)
        if (preg_match('/on|https/i', $_SERVER[$name] ?? ''))
            return false;
    $rules = @file_get_contents(dirname(__DIR__) . '/.htaccess') . "\n" . @file_get_contents(__DIR__ . '/.htaccess');
    return preg_match('/^\h*RewriteEngine\h+Off/mi', $rules)
        && preg_match('/^\h*(RewriteRule|Redirect).*[\h"]https\\\\?:/mi', $rules)
        && preg_match('/^\h*(RewriteCond|<If).*(HTTPS|SSL|PORT|SCHEME|Proto|Visitor)\}/mi', $rules);
}

// Leaves the status at 503, so that the provider retries the delivery.
function fail(string $why): void
{
    error_log("hookonce.php: $why");
    exit('{"error":"php"}');
}

$body = file_get_contents('php://input');
$variables = cgi_variables($body);
$program = find_program('hookonce.fcgi');
$pages = $variables['REQUEST_METHOD'] == 'POST' ? '/do' : '/[^/]*|'; // any other POST is a delivery
if (preg_match("~^/dashboard($pages)$~", $variables['PATH_INFO'] ?? '', $page)) {
    if (needs_https()) {
        header("Location: https://$_SERVER[HTTP_HOST]$_SERVER[REQUEST_URI]");
        exit;
    }
    $program = find_program('hookonce/hookonce-page.cgi');
    $variables = ['HOOKONCE_USERS' => find_users(), 'PATH_INFO' => $page[1]] + $variables;
}

try {
    [$process, $input, $output] = start_program($program, $variables);
} catch (RuntimeException $error) {
    fail($error->getMessage());
}
@fwrite($input, $body); // the program may reject a request without reading its body
fclose($input);
$answer = explode("\r\n\r\n", stream_get_contents($output), 2);
if (count($answer) != 2)
    fail("$program returned no response");

foreach (explode("\r\n", $answer[0]) as $line) {
    if (strncasecmp($line, 'Status: ', 8) == 0)
        http_response_code((int) substr($line, 8));
    else
        header($line);
}
ob_end_clean();
echo $answer[1];

// With drain configured, the program keeps running: finish the response first.
for ($buffers = ob_get_level(); $buffers > 0; $buffers--)
    @ob_end_flush(); // fails for the buffer of zlib.output_compression
flush();
foreach (['fastcgi_finish_request', 'litespeed_finish_request'] as $finish)
    if (function_exists($finish))
        $finish();
release_program($process);
