#!/bin/sh
# The one cron job of a hosting account. Run it as often as the host allows, at least hourly:
#   sh hookonce/cron
# It completes an upload by FTP, and does all periodic work. It prints only what cron should mail.
# Any arguments go to hookonce purge, where they win over the keep_* keys of the configuration.
# An update replaces this file.
set -u
umask 077
cd "$(dirname "$0")/.." || exit
state=.hookonce.cron log=hookonce-worker.log users=.hookonce.users

# Also for an account whose cron sends no mail.
say() {
    echo "hookonce: $*" | tee -a $log
}

# is_due NAME SECONDS: succeeds for the first run in each period of that length.
is_due() {
    period=$(($(date +%s) / $2))
    [ "$(cat "$state/$1" 2>/dev/null)" != $period ] && echo $period >"$state/$1"
}

# repair_mode MODE PATTERN FILE...: sets the mode of each file whose own does not match the pattern.
repair_mode() {
    mode=$1 pattern=$2
    shift 2
    for file; do
        [ ! -e "$file" ] || stat -Lc %a "$file" | grep -q "$pattern" || chmod "$mode" "$file"
    done
}

# suEXEC refuses a program if others may write to it or to its directory.
make_runnable() {
    repair_mode 755 '[57][0145][0145]$' "$@"
}

# Prints the {SHA} hash that every web server knows. 128 random bits need no salt and no slow hash.
hash_of() {
    for byte in $(printf %s "$1" | sha1sum | sed 's/ .*//; s/../& /g'); do
        printf %b "\\0$(printf %o "0x$byte")"
    done | base64
}

create_password() {
    password=$(od -An -v -N16 -tx1 /dev/urandom | tr -d ' \n')
    hash=$(hash_of "$password")
    [ ${#password} = 32 ] && [ ${#hash} = 28 ] || return
    site=$(sed -n 's|^[[:space:]]*base_url *= *https://\([[:alnum:].:-]*\).*|\1|p' .hookonce.conf 2>/dev/null)
    cat >hookonce-login.txt <<END || return
The login for hookonce's dashboard. Keep the password, and then delete this file.

User: admin
Password: $password

Address: https://${site:-YOUR-SITE}/cgi-bin/hookonce/hookonce-page.cgi/setup
With hookonce.php: https://${site:-YOUR-SITE}/hookonce.php/dashboard/setup
END
    echo "admin:{SHA}$hash" >$users && say "the dashboard's password is in $PWD/hookonce-login.txt"
}

# Succeeds if the user or the control panel has given the dashboard a login. Without the archive's
# .htaccess, that login may be in the server's configuration, and only its operators show it.
has_other_login() { # HTACCESS
    if [ -e "$1" ] && without_exemption "$1" | grep -q .; then
        sed '/^# BEGIN hookonce/,/^# END hookonce/d' "$1" | grep -Eqi '^[[:space:]]*Auth(Type|UserFile)'
    else
        [ ! -e $users ] && grep -Eqsi '^[^#]*(dashboard|page)_operators' .hookonce.conf
    fi
}

create_login() { # HTACCESS
    [ -s $users ] || create_password || return
    grep -qs '^# BEGIN hookonce' "$1" || cat >>"$1" <<END || return

# BEGIN hookonce: the login, added by hookonce/cron
AuthType Basic
AuthName hookonce
AuthBasicProvider file
AuthUserFile "$PWD/$users"
Require valid-user
ErrorDocument 401 default
ErrorDocument 403 "This host may not run programs here: see 'Hosts without cgi-bin' in the shared-hosting guide."
<IfModule mod_setenvif.c>
    SetEnvIf Authorization "(.+)" HTTP_AUTHORIZATION=\$1
</IfModule>
# END hookonce
END
    repair_mode 644 '[46][04]4$' $users "$1" # the web server reads them as its own user
}

# Prints the directives of the .htaccess files that a directory inherits.
inherited() {
    parent=$1
    while [ "$parent" != . ]; do
        parent=${parent%/*}
        grep -sv '^[[:space:]]*#' "$parent/.htaccess"
    done
}

# hookonce.php has the same test. cPanel writes the target as https\:\/\/.
redirects_to_https() { # DIRECTORY
    inherited "$1" | grep -Eqi '(RewriteRule|Redirect).*[[:space:]"]https\\?:' &&
        inherited "$1" | grep -Eqi '(RewriteCond|<If).*(HTTPS|SSL|PORT|SCHEME|Proto|Visitor)\}'
}

# Prints the section that keeps the site's rewrite rules away from the dashboard. It takes over the
# site's redirect to HTTPS, which would in any case come only after the password prompt.
exemption() { # DIRECTORY
    echo "# BEGIN rewrite rules: hookonce/cron keeps this section up to date"
    if redirects_to_https "$1"; then
        cat <<'END'
<IfModule mod_rewrite.c>
    RewriteEngine On
    RewriteCond %{HTTPS},%{ENV:HTTPS},%{HTTP:X-Forwarded-SSL},%{HTTP:X-Forwarded-Proto},%{HTTP:CF-Visitor} !on|https [NC]
    RewriteRule ^ https://%{HTTP_HOST}%{REQUEST_URI} [R=302,NE,L]
    # Skips the password prompt before that redirect. The dashboard itself shows nothing without a login.
    <If "'%{HTTPS},%{ENV:HTTPS},%{HTTP:X-Forwarded-SSL},%{HTTP:X-Forwarded-Proto},%{HTTP:CF-Visitor}' !~ /on|https/i">
        Require all granted
    </If>
</IfModule>
END
    else
        printf '%s\n' '<IfModule mod_rewrite.c>' '    RewriteEngine Off' '</IfModule>'
    fi
    echo "# END rewrite rules"
}

without_exemption() { # HTACCESS
    [ ! -e "$1" ] || sed '/^# BEGIN rewrite rules/,/^# END rewrite rules/d' "$1"
}

has_site_rules() { # DIRECTORY
    inherited "$1" | grep -qi RewriteRule || redirects_to_https "$1"
}

# Rewrite directives of the user's own in that file already replace those of the site.
exempt_dashboard() { # DIRECTORY
    file=$1/.htaccess wanted=
    rest=$(without_exemption "$file") || return
    if has_site_rules "$1" && ! printf %s "$rest" | grep -qi '^[[:space:]]*Rewrite'; then
        wanted=$(exemption "$1")
    fi
    [ "$wanted" != "$(sed -n '/^# BEGIN rewrite rules/,/^# END rewrite rules/p' "$file" 2>/dev/null)" ] || return 0
    printf '%s\n\n%s\n' "$rest" "$wanted" >"$file.$$" && chmod 644 "$file.$$" && mv -f "$file.$$" "$file"
}

# cgi-bin is the user's directory, so a file that is already there stays as it is.
exempt_responder() { # DIRECTORY
    [ ! -e "$1/.htaccess" ] && has_site_rules "$1" || return 0
    (umask 022 && cat >"$1/.htaccess") <<'END'
# Created by hookonce/cron: the site's rewrite rules must not apply to hookonce.
<Files hookonce.fcgi>
    <IfModule mod_rewrite.c>
        RewriteEngine Off
    </IfModule>
</Files>
END
}

# Nothing else would report a web program that cannot start.
verify() {
    for file; do
        [ ! -f "$file" ] || grep -q "$(sha1sum <"$file")" hookonce/checksums ||
            say "$file is damaged, or from another release. Upload it again, in binary mode."
    done
}

# The document root may have any name, and lie up to three levels below the home directory.
# Some hosts have cgi-bin beside it.
prepare_web() {
    for directory in cgi-bin/hookonce */*/hookonce */*/*/hookonce */*/*/*/hookonce; do
        [ -f "$directory/hookonce-page.cgi" ] || continue
        directory=./$directory
        make_runnable "${directory%/*}" "${directory%/*}/hookonce.fcgi" "$directory" "$directory/hookonce-page.cgi"
        ! $checks || verify "${directory%/*}/hookonce.fcgi" "$directory/hookonce-page.cgi"
        has_other_login "$directory/.htaccess" || create_login "$directory/.htaccess" ||
            say "cannot create the login in $directory"
        { exempt_responder "${directory%/*}" && exempt_dashboard "$directory"; } ||
            say "cannot exempt $directory from the site's rewrite rules"
    done
}

# Only until the database has worked once. Later, an empty one is being restored or is the wrong
# one, and new tables there would accept old events again.
create_tables() {
    [ ! -e $state/installed ] || return 0
    bin/hookonce list >/dev/null 2>&1 || bin/hookonce migrate >>$log 2>&1 || return 0
    : >$state/installed
}

# After an update. A database that has become empty has no version, and is left alone.
upgrade_tables() {
    bin/hookonce status --json 2>/dev/null | grep -q '^{"error":"schema_too_old","tables":[1-9]' || return
    if result=$(bin/hookonce migrate 2>&1); then
        say "$result"
    else
        ! $checks || say "nothing is sent until the database is migrated, which has failed: ${result#hookonce: }"
        return 1
    fi
}

work() { # TIME [OPTION]
    bin/hookonce worker --drain --max-time "$@" 2>>$log
}

repair_mode 600 '0$' .hookonce.conf hookonce.log
if [ "$(pwd -P)" != "$(cd && pwd -P)" ]; then
    echo "hookonce: the archive is in $PWD, but belongs in the home directory, $HOME."
    echo "If the web server serves that place, change the secret and the database's password."
    exit 1
fi
mkdir -p $state
is_due check 900 && checks=true || checks=false
make_runnable bin/hookonce bin/hookonce.fcgi
if ! bin/hookonce --version >/dev/null 2>&1; then
    ! $checks || say "bin/hookonce does not run. Upload the archive for $(uname -m) again, in binary mode."
    exit 1
fi
prepare_web
create_tables

# An upload may overwrite this file during the long steps. The shell reads the whole block first, and nothing after it.
{
    # The check at the end reports what makes the first two fail.
    # The first period of work is short, so that a backlog does not hold up the other jobs.
    works=true
    work 10s || { upgrade_tables && work 10s; } || works=false
    bin/hookonce alerts run 2>>$log
    if [ -e $state/installed ] && is_due purge 86400; then
        bin/hookonce purge "$@" >/dev/null
    fi
    if $checks; then
        result=$(bin/hookonce status --check 2>&1) || printf '%s\n' "$result"
    fi
    exec >/dev/null 2>&1 # cron mails the output only when it has ended
    ! $works || work 40s --extend
    exit 0
}
