<?php

// Says whether this host can run hookonce. Upload it to the document root, open it in a browser,
// and then delete it. It changes nothing, and reads nothing from the request.

// To test a PostgreSQL database too, enter it here: postgresql://USER:PASSWORD@SERVER/DATABASE
const DATABASE = '';

/** Returns a shell command's output, or '' if PHP may not run programs. */
function run(string $command): string
{
    $streams = [1 => ['pipe', 'w']];
    $process = function_exists('proc_open') ? @proc_open("($command) 2>/dev/null", $streams, $pipes) : false;
    return $process ? trim(stream_get_contents($pipes[1])) : '';
}

// Each check returns its result (true, false, or null if it cannot tell) and an explanation.

function checkSystem(): array
{
    $machine = function_exists('php_uname') ? php_uname('m') : run('uname -m');
    if (PHP_OS === 'Linux' && $machine === '') {
        return [null, 'Linux, on an unknown processor; most hosts have x86_64'];
    }
    return [PHP_OS === 'Linux' && in_array($machine, ['x86_64', 'aarch64']), PHP_OS . " on $machine"];
}

function checkLibrary(): array
{
    $text = run('getconf GNU_LIBC_VERSION || ldd --version 2>&1');
    if (!$text && defined('ICONV_IMPL')) {
        $text = ICONV_IMPL . ' ' . ICONV_VERSION;
    }
    if (preg_match('/(?:glibc|GNU libc)\D*(\d+\.\d+)/i', $text, $found)) {
        return [version_compare($found[1], '2.17', '>='), "glibc $found[1]; 2.17 is needed"];
    }
    return [stripos($text, 'musl') === false ? null : false, 'glibc was not found; 2.17 is needed'];
}

function checkPrograms(): array
{
    $cgi = @is_dir(__DIR__ . '/cgi-bin') ? 'cgi-bin exists, so CGI may work' : 'ask whether CGI works';
    return run('echo yes') ? [true, "PHP may start programs; $cgi too"] : [null, "PHP may not start programs; $cgi"];
}

// The last mount that contains a path decides.
function checkHome(): array
{
    $mounts = @file_get_contents('/proc/self/mounts') ?: run('cat /proc/self/mounts');
    $options = null;
    preg_match_all('/^\S+ (\S+) \S+ (\S+)/m', $mounts, $found, PREG_SET_ORDER);
    foreach ($found as $mount) {
        if (strpos(__DIR__ . '/', rtrim(stripcslashes($mount[1]), '/') . '/') === 0) {
            $options = explode(',', $mount[2]);
        }
    }
    if ($options === null) {
        return [null, 'ask whether programs may run in your home directory'];
    }
    return in_array('noexec', $options)
        ? [false, 'it is mounted noexec, so no program can run in it']
        : [true, 'programs may run in it'];
}

function checkCron(): array
{
    return run('command -v crontab') ? [true, 'it is installed'] : [null, 'look for cron jobs in the control panel'];
}

function checkLocalDatabase(): array
{
    $programs = '/usr/bin/postgres /usr/pgsql-*/bin/postgres /usr/lib/postgresql/*/bin/postgres';
    preg_match_all('/\) (\d+)/', run("for p in $programs; do \$p --version; done"), $found);
    $seen = $found[1] ? 'version ' . max($found[1]) . ' is installed' : 'none was found on this server';
    return [null, "$seen; 13 or later is needed. To test a database, here or elsewhere, enter it in this file"];
}

function checkDatabase(string $url): array
{
    $parts = (parse_url($url) ?: []) + ['port' => 5432];
    if (!isset($parts['host'])) {
        return [null, 'DATABASE is not a URL; in a password, write # as %23, / as %2F and ? as %3F'];
    }
    if (function_exists('fsockopen') && !@fsockopen($parts['host'], $parts['port'], $code, $error, 5)) {
        return [false, "port {$parts['port']} cannot be reached: check the name, or ask the host to open it"];
    }
    if (!function_exists('pg_connect')) {
        return [null, 'PHP lacks the extension pgsql: check in the control panel that the version is 13 or later'];
    }
    $db = @pg_connect($url);
    if (!$db) {
        return [null, 'it can be reached, but PHP cannot log in: check the user, password and name'];
    }
    $version = (int) pg_parameter_status($db, 'server_version');
    $encoding = pg_parameter_status($db, 'server_encoding');
    return [$version >= 13 && $encoding === 'UTF8', "version $version in $encoding; 13 and UTF8 are needed"];
}

function checkMarks(): array
{
    $drivers = array_filter(['pdo_mysql', 'mysqli', 'pdo_pgsql', 'pdo_sqlite'], 'extension_loaded');
    $seen = PHP_MAJOR_VERSION . '.' . PHP_MINOR_VERSION . ' with ' . (implode(', ', $drivers) ?: 'no database driver');
    return [PHP_MAJOR_VERSION >= 8 && $drivers, "$seen; the exactly-once library needs 8.0"];
}

$needs = [
    'System' => checkSystem(),
    'C library' => checkLibrary(),
    'Programs' => checkPrograms(),
    'Home' => checkHome(),
    'Cron' => checkCron(),
    'PostgreSQL' => DATABASE === '' ? checkLocalDatabase() : checkDatabase(DATABASE),
];
header('Content-Type: text/plain; charset=utf-8');
header('Cache-Control: no-store');
foreach ($needs + ['PHP' => checkMarks()] as $name => $check) {
    printf("%-8s %-11s %s\n", $check[0] === null ? 'unknown' : ($check[0] ? 'yes' : 'no'), $name, $check[1]);
}
$results = array_column($needs, 0);
if (in_array(false, $results, true)) {
    echo "\nThis host cannot run hookonce. Run it elsewhere, and forward to this site.\n";
} elseif (in_array(null, $results, true)) {
    echo "\nIf the host offers what is unknown above, install hookonce here. Otherwise run it elsewhere.\n";
} else {
    echo "\nInstall hookonce here.\n";
}
echo "Delete this file when you have finished.\n";
