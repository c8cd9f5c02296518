#!/bin/sh
# The application of make run: a CGI script that records each forwarded order in its own SQLite database.
# It crashes twice on purpose, first before COMMIT and then after it, and describes each attempt in "attempts".
# A real route would also verify the signature; src/sdk has libraries for real frameworks.
set -eu
cd ../../app
key=${HTTP_HOOKONCE_KEY:-}
if [ ${#key} != 64 ] || [ -n "$(printf %s "$key" | tr -d 0-9a-f)" ]; then
    printf 'Status: 400\r\n\r\n'
    exit
fi
head -c "${CONTENT_LENGTH:-0}" >event.json
attempt=$(($(grep -c Attempt attempts || true) + 1))

report() {
    echo "    Attempt $attempt: $1." >>attempts
}

# The mark and the order are one transaction. The order is inserted only if the mark was new.
end=COMMIT
[ $attempt != 1 ] || end=
inserted=$(sqlite3 -bail shop.sqlite "BEGIN;
    INSERT OR IGNORE INTO webhook_marks (id) VALUES ('$key');
    INSERT INTO orders SELECT json_extract(CAST(readfile('event.json') AS TEXT), '$.data.object.id') WHERE changes() = 1;
    SELECT changes();
    $end")

if [ $attempt = 1 ]; then
    report "inserts the mark and the order, and crashes before COMMIT. Both are rolled back"
    kill -KILL $$
elif [ $attempt = 2 ]; then
    report "inserts both again, commits, and crashes before it can respond"
    kill -KILL $$
elif [ "$inserted" = 0 ]; then
    report "finds the mark, inserts nothing, and confirms the key in its response"
fi

# Only a mark that can be read back is confirmed.
[ "$(sqlite3 shop.sqlite "SELECT count(*) FROM webhook_marks WHERE id = '$key'")" = 1 ]
printf 'Status: 200\r\nHookonce-Applied: %s\r\nHookonce-Library: demo/1.0; function\r\n\r\n' "$key"
