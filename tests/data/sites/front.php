<?php

// The router of PHP's web server: stands for the host, and for plugins that respond before the route.
// tests/lib/apps/harm_sites.py describes the faults.

[$fault, $until] = explode(' ', file_get_contents('fault')) + ['', 0];
$page = match ($fault) {
    'maintenance' => [503, 'Retry-After: 3600'],
    'redirect' => [302, 'Location: /maintenance.html'],
    'bot-check' => [202, 'Refresh: 0; url=/check'],
    'gateway' => [502, 'Cache-Control: no-store'],
    'resource-limit' => [508, 'Retry-After: 14400'],
    'rate-limit' => [429, 'Retry-After: ' . max(1, (int) $until - time())],
    default => null,
};
if ($page === null) {
    return false;
}
header($page[1], true, $page[0]);
echo '<h1>One moment, please</h1>';
