#!/bin/sh
# make run: hookonce serve with its state under var/demo, three deliveries, a forward to demo_app.sh,
# and their results. Runs until Ctrl-C, then stops and removes all of it.
#   ONCE=1        exit after the deliveries
#   DATABASE_URL  use this database, start no PostgreSQL
#   B             the build directory
set -eu
umask 022
cd -P "$(dirname "$0")/../.."
PATH=$PATH:/usr/sbin
# Debian's /usr/bin/psql is a wrapper, which obeys the user's choice of a cluster and may print warnings about it.
for psql in /usr/lib/postgresql/*/bin/psql; do
    [ ! -x "$psql" ] || PATH=${psql%/psql}:$PATH
done
hookonce=${B:-build}/hookonce
link=$PWD/var/demo # or the folder itself: see cluster.sh
demo=$(readlink -m "$link")
conf=var/demo/hookonce.conf
events=tests/data/fixtures/2023-10-16
paid=$events/05-invoice.paid.json
voided=$events/12-invoice.voided.json
without_prefix='s/.*FastCGI-stderr: *//' # which lighttpd adds to hookonce's log lines
follower='' server='' application='' # process ids
as_web=
[ "$(id -u)" != 0 ] || as_web="--reuid www-data --regid www-data --clear-groups"

fail() {
    echo "make run: $*" >&2
    exit 1
}

finish() {
    code=$?
    trap '' INT TERM HUP PIPE
    set +e
    kill $follower $server $application 2>/dev/null
    wait
    case $code in
    0 | 130 | 141)
        rm -rf "$demo" "$link" && echo "Stopped, and removed var/demo."
        rmdir var 2>/dev/null
        ;;
    *)
        rm -rf "$demo/hookonce" "$conf"
        echo "make run: failed; the servers are stopped, their logs are in var/demo." >&2
        ;;
    esac
    exit $code
}

free_port() { # FIRST
    candidate=$1
    while grep -qs ":$(printf %04X "$candidate") [0:]* 0A " /proc/net/tcp /proc/net/tcp6; do
        candidate=$((candidate + 1))
    done
    echo "$candidate"
}

await_start() { # PID LOG TEXT
    until grep -qs "$3" "$2"; do
        kill -0 "$1" 2>/dev/null || {
            tail -n 5 "$2" >&2
            fail "a server did not start."
        }
        sleep 0.05
    done
}

write_configuration() {
    (umask 077 && : >"$conf")
    [ -z "$as_web" ] || { chown root:www-data "$conf" && chmod 640 "$conf"; }
    # A line of it is short: a connection string in words takes a line a word.
    printf '%s\n' "$database" | sed 's/  */\n/g' | sed 's/^/database = /' >"$conf"
    cat >>"$conf" <<CONF
log = stderr
dashboard_operators = admin

[endpoint billing]
path = /webhooks/stripe
provider = stripe
secret = whsec_demo
CONF
}

add_forward() {
    cat >>"$conf" <<CONF
forward = app

[sink app]
type = http
url = http://127.0.0.1:$application_port/orders
event_type = checkout.session.completed
timeout = 5m
once = on
CONF
}

# The application has a database of its own, which hookonce never opens.
start_application() {
    mkdir -p "$demo/app" "$demo/web/public"
    install -m 644 tests/tools/demo_app.sh "$demo/web/public/orders"
    sqlite3 -bail "$demo/app/shop.sqlite" '.read src/sdk/node/webhook_marks.sql' 'CREATE TABLE orders (session_id TEXT)'
    : >"$demo/app/attempts"
    [ -z "$as_web" ] || chown -R www-data "$demo/app"
    application_port=$(free_port 8180)
    cat >"$demo/web/lighttpd.conf" <<CONF
server.modules       = ( "mod_cgi" )
server.bind          = "127.0.0.1"
server.port          = $application_port
server.document-root = "$demo/web/public"
cgi.assign           = ( "/orders" => "/bin/sh" )
CONF
    setpriv $as_web --pdeathsig TERM lighttpd -D -f "$demo/web/lighttpd.conf" >"$demo/web/log" 2>&1 &
    application=$!
    await_start $application "$demo/web/log" 'server started'
}

start_hookonce() {
    port=$(free_port 8080)
    XDG_STATE_HOME=$demo setpriv --pdeathsig TERM "$hookonce" serve --config "$demo/hookonce.conf" --port "$port" --raw-log \
        >>"$log" 2>&1 &
    server=$!
    await_start $server "$log" '^Waiting for events'
}

# deliver WHAT FILE [--forged]: sends it and says what came back; leaves code and word.
deliver() {
    answer=$("$hookonce" send --config "$conf" --url "$url" ${3:-} "$2") || true # not 200
    code=${answer%% *}
    word=$(printf %s "$answer" | sed -n 's/^[0-9]* {"[a-z]*":"\([a-z_]*\)"} .*/\1/p')
    case $code:$word in
    200:processed) says="new event; stored, and its payment booked, in one transaction" ;;
    200:accepted) says="new event; stored, and queued for the application" ;;
    200:duplicate) says="already received; counted, not applied again" ;;
    400:signature_*) says="rejected; the signature is invalid" ;;
    *) says="unexpected response" ;;
    esac
    printf '%s\n    %s %s: %s.\n' "$1" "${code:-no response}" "$word" "$says"
}

expect() { # CODE:WORD...: the answers that are right here
    case " $* " in *" $code:$word "*) return ;; esac
    tail -n 5 "$log" >&2
    fail "expected the response $1, got ${answer:-none}."
}

id_in() { # FILE PREFIX: the first id of this kind
    sed -n "s/.*\"id\": \"\($2_[^\"]*\)\".*/\1/p" "$1" | head -n 1
}

show_rows() {
    psql -X -q -P pager=off -P footer=off -P null=- -v ON_ERROR_STOP=1 -d "$database" \
        -v id="$(id_in $paid evt)" -v invoice="$(id_in $paid in)" \
        -v forged="$(id_in $voided evt)" <<'SQL'
SELECT count(*) AS receipts, coalesce(sum(deliveries), 0) AS deliveries
FROM webhook_inbox WHERE event_id = :'id' \gset
SELECT count(*) AS booked FROM ledger_entries WHERE invoice_id = :'invoice' \gset
SELECT count(*) AS forged FROM webhook_inbox WHERE event_id = :'forged' \gset
\echo hookonce stores one row for each event, its "receipt", however often the event is delivered.
\echo The paid event: delivered :deliveries x, receipts :receipts, its invoice booked :booked x.
\echo The forged event: receipts :forged.
\echo
\echo The table webhook_inbox has the receipts:
SELECT event_id, event_type, outcome, deliveries FROM webhook_inbox
WHERE event_id IN (:'id', :'forged') ORDER BY received_at;
\echo The built-in Stripe handler has updated the table invoices (amounts are in cents):
SELECT id, status, amount_paid, currency, paid_at FROM invoices WHERE id = :'invoice';
\echo It has booked the payment in the table ledger_entries:
SELECT invoice_id, kind, amount, currency, event_id FROM ledger_entries
WHERE invoice_id = :'invoice';
\echo It has also written a message to the table outbox, from which hookonce can notify other systems.
\echo This demo configures no receiver for it, so it is not sent:
SELECT event_type AS message, aggregate_id AS invoice_id FROM outbox WHERE aggregate_id = :'invoice';
SQL
}

query() {
    psql -X -q -At -v ON_ERROR_STOP=1 -d "$database" -c 'SET client_min_messages = error' -c "$1"
}

is_delivered() {
    [ "$(query "SELECT count(*) FROM outbox WHERE sink = 'app' AND published_at IS NULL")" = 0 ]
}

# A dispatcher with the demo's sinks would drop the messages of an installation's own sinks.
outbox_is_in_use() {
    [ -n "${DATABASE_URL:-}" ] &&
        [ "$(query "SELECT EXISTS (SELECT FROM outbox WHERE coalesce(source_event_id, '') !~ '^evt_1FxTst')")" != f ]
}

# "retry" skips the backoff.
await_forward() {
    tries=0
    until is_delivered; do
        [ $((tries += 1)) -le 600 ] || fail "the forward was not applied."
        "$hookonce" retry --yes --config "$conf" evt_1FxTstOrder >>"$demo/retry.log" 2>&1 || true
        sleep 0.1
    done
}

count_in_application() { # TABLE
    sqlite3 "$demo/app/shop.sqlite" "SELECT count(*) FROM $1"
}

show_forward() {
    if [ -z "$application" ]; then
        echo "The forward is not shown, because this database's outbox is in use."
        return
    fi
    echo '{"id": "evt_1FxTstOrder", "type": "checkout.session.completed", "data": {"object": {"id": "cs_1"}}}' \
        >"$demo/order.json"
    deliver "4. An order, forwarded to an application that has its own SQLite database:" "$demo/order.json"
    expect 200:accepted ${DATABASE_URL:+200:duplicate}
    if [ "$word" = duplicate ] && is_delivered; then
        echo "    An earlier run has forwarded it. The application's database is new, so it is replayed."
        "$hookonce" retry --processed --yes --config "$conf" evt_1FxTstOrder >>"$demo/retry.log" 2>&1 ||
            fail "the order could not be replayed."
    fi
    cat <<TEXT
    Every attempt has the same Hookonce-Key header. The application stores that key as a "mark",
    in the transaction that inserts the order. hookonce retries until the key is confirmed.
    To show this, the application crashes twice on purpose.
TEXT
    await_forward
    cat "$demo/app/attempts"
    echo "    The forward is delivered, and applied $(count_in_application orders) x." \
        "Marks in SQLite: $(count_in_application webhook_marks)."
}

owner=$(cat "$demo/pid" 2>/dev/null || true)
# In a restarted container, this run can have the pid of the last one.
if [ "$owner" != $$ ] && [ "$(readlink "/proc/${owner:-none}/cwd")" = "$PWD" ] &&
    grep -q demo.sh "/proc/$owner/cmdline"; then
    fail "the demo is already running; stop it with Ctrl-C, or: kill $owner"
fi
[ ! -e "$demo" ] || echo "Cleaning up after an earlier run."
[ ! -r "$demo/hookonce/servers.lock" ] || flock "$demo/hookonce/servers.lock" true # until its servers have stopped
rm -rf "$demo" "$link" || fail "var/demo belongs to another user; remove it first."
ended=130
trap finish EXIT
trap 'exit $ended' INT TERM HUP
trap 'exit 141' PIPE
demo=$(tests/tools/cluster.sh folder "$link")
log=$demo/log
echo $$ >"$demo/pid"

echo "This demo starts hookonce, sends it four webhook requests as Stripe would, and shows the results."
echo
if [ -n "${DATABASE_URL:-}" ]; then
    echo "PostgreSQL: using DATABASE_URL"
    database=$DATABASE_URL
    new=duplicate
    write_configuration
    printf 'Tables: '
    "$hookonce" migrate --config "$conf" || fail "the tables could not be created."
else
    echo "PostgreSQL: a private cluster in var/demo, on a Unix socket only"
    unset $(env | sed -n '/^PGBIN=/d; s/^\(PG[A-Z0-9_]*\)=.*/\1/p') # meant for another server
    database="postgresql://hookonce@:5432/postgres?host=$demo/hookonce/postgres" # serve starts this one
    new=processed
    write_configuration
fi
if ! outbox_is_in_use; then
    start_application
    add_forward
fi
start_hookonce
url=http://127.0.0.1:$port/webhooks/stripe
echo "Web server: lighttpd, which passes $url to hookonce"
echo

deliver "1. A signed invoice.paid event:" "$paid"
expect 200:processed 200:$new
deliver "2. The same event, redelivered:" "$paid"
expect 200:duplicate
deliver "3. An invoice.voided with a bad signature:" "$voided" --forged
expect 400:signature_mismatch
show_forward

echo
show_rows || fail "the rows could not be read."
echo "The log has one line per request. secret=1 means that the first configured secret matched:"
sed -n "${without_prefix}p" "$log" | tail -n 4

[ -z "${ONCE:-}" ] || exit 0
cat <<TEXT

Running: $url
  dashboard   http://admin:$(cat "$demo/hookonce/password")@127.0.0.1:$port/hookonce/dashboard/
  send more   $hookonce send --config $conf \\
                  --url $url $events/*.json
  status      $hookonce status --config $conf
  stop        Ctrl-C
The outcome "ignored" means that an event's type has no handler.
Following the log:
TEXT
ended=0
mkfifo "$demo/follow"
sed -u "$without_prefix" <"$demo/follow" &
tail --pid=$$ -n 0 -f "$log" >"$demo/follow" &
follower=$!
wait $follower
