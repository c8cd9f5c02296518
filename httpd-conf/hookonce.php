<?php
// For hosts with PHP but no CGI: runs hookonce.fcgi once per request.
// Put this file in the document root, and hookonce.fcgi (chmod 755) in ../bin.
// The webhook URL is https://example.com/hookonce.php/webhooks/stripe

$program = dirname(__DIR__) . '/bin/hookonce.fcgi';

// Responds with 503, so that the provider retries the delivery.
function fail(string $why): void
{
    error_log("hookonce.php: $why");
    http_response_code(503);
    exit('{"error":"php"}');
}

$body = file_get_contents('php://input');
$variables = array_filter($_SERVER, 'is_string');
$variables['GATEWAY_INTERFACE'] = 'CGI/1.1';
// PHP may have got only a part of the body, or none, so the program needs the sender's own length.
if (($variables['CONTENT_LENGTH'] ?? '') !== '')
    $variables += ['HTTP_CONTENT_LENGTH' => $variables['CONTENT_LENGTH']];
elseif ($body !== '' || isset($variables['HTTP_TRANSFER_ENCODING']))
    $variables['HTTP_TRANSFER_ENCODING'] = 'chunked'; // the program reads to the end
else
    $variables['CONTENT_LENGTH'] = '0';
foreach (function_exists('getallheaders') ? getallheaders() : [] as $name => $value)
    if (strcasecmp($name, 'Authorization') == 0) // Apache keeps it out of the variables
        $variables['HTTP_AUTHORIZATION'] = $value;

if (!is_executable($program))
    fail("$program is missing or not executable (chmod 755)");
if (!function_exists('proc_open'))
    fail('this host does not let PHP run programs (proc_open)');
$process = proc_open('exec ' . escapeshellarg($program), [['pipe', 'r'], ['pipe', 'w']], $pipes, '/', $variables);
if (!$process)
    fail("$program cannot be run");
@fwrite($pipes[0], $body); // the program may reject a request without reading its body
fclose($pipes[0]);
$answer = explode("\r\n\r\n", stream_get_contents($pipes[1]), 2);
if (count($answer) != 2)
    fail("$program returned no response");

foreach (explode("\r\n", $answer[0]) as $line) {
    if (strncasecmp($line, 'Status: ', 8) == 0)
        http_response_code((int) substr($line, 8));
    else
        header($line);
}
echo $answer[1];

// With drain configured, the program keeps running: finish the response first.
while (ob_get_level() > 0)
    ob_end_flush();
flush();
foreach (['fastcgi_finish_request', 'litespeed_finish_request'] as $finish)
    if (function_exists($finish))
        $finish();
if (function_exists('proc_terminate'))
    proc_terminate($process); // frees this PHP process; the work continues in the background
proc_close($process);
