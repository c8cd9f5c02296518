#include "db_string.h"

#include "db_files.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define BLANKS " \t\r\n\f\v"

enum { STRING_MAX = 1 << 20 };

static const char unreadable[] =
    "cannot be parsed: use postgresql://USER:PASSWORD@HOST/NAME (in the "
    "password, write %40 for @, %2F for /, %3A for :, %25 for % and %20 for a "
    "space), or host=HOST dbname=NAME user=USER password='PASSWORD'";

static const char second_query[] =
    "has a second ?: join a URL's parameters with &, and give each only once";

/* A substring, without a terminating NUL. */
struct span {
    const char *at;
    size_t len;
};

/* A parameter or a keyword with its value. */
struct pair {
    struct span name, value;
};

/* Parameters that are left out, because only another program or a newer libpq knows them. */
static const char ignored_parameters[] =
    /* Prisma, node-postgres, Supabase */
    " pgbouncer connection_limit pool_timeout socket_timeout statement_cache_size uselibpqcompat"
    " max_connection_lifetime max_idle_connection_lifetime single_use_connections supa workaround"
    /* Rails, Django, SQLAlchemy, Symfony */
    " pool timeout checkout_timeout idle_timeout reaping_frequency prepared_statements encoding"
    " statement_limit advisory_locks conn_max_age conn_health_checks pool_size max_overflow"
    " prepared_statement_cache_size serverVersion charset"
    /* Go */
    " pool_max_conns pool_min_conns pool_max_conn_lifetime pool_max_conn_lifetime_jitter"
    " pool_max_conn_idle_time pool_health_check_period default_query_exec_mode binary_parameters"
    " statement_cache_capacity description_cache_capacity"
    /* Java */
    " prepareThreshold preparedStatementCacheQueries preparedStatementCacheSizeMiB stringtype"
    " reWriteBatchedInserts tcpKeepAlive socketTimeout loginTimeout connectTimeout autosave"
    " defaultRowFetchSize binaryTransfer"
    /* each transaction sets its own timeouts */
    " statement_timeout lock_timeout idle_in_transaction_session_timeout"
    /* libpq from 16 on */
    " load_balance_hosts sslnegotiation min_protocol_version max_protocol_version ";

/* Other programs' names of parameters, with libpq's. libpq has no search_path: take_path keeps the
 * value. */
static const char *const renamed[][2] = {
    {"schema", "search_path"},
    {"currentSchema", "search_path"},
    {"schema_search_path", "search_path"},
    {"targetServerType", "target_session_attrs"},
    {"ApplicationName", "application_name"},
    {"ssl", "sslmode"},
};

/* Opening and closing quotation marks, also those of word processors. */
static const char *const quotes[][2] = {{"\"", "\""},
                                        {"'", "'"},
                                        {"`", "`"},
                                        {"\xe2\x80\x9c", "\xe2\x80\x9d"},
                                        {"\xe2\x80\x9e", "\xe2\x80\x9c"},
                                        {"\xe2\x80\x98", "\xe2\x80\x99"}};

static struct span drop(struct span s, size_t len)
{
    return (struct span){s.at + len, s.len - len};
}

static bool span_begins(struct span s, const char *with)
{
    return s.len >= strlen(with) && memcmp(s.at, with, strlen(with)) == 0;
}

static bool equals(struct span s, const char *text)
{
    return s.len == strlen(text) && span_begins(s, text);
}

static bool span_is(struct span s, const char *text)
{
    while (s.len > 0 && !span_begins(s, text))
        s = drop(s, 1);
    return s.len > 0;
}

/* Like strspn, or with `but` like strcspn. */
static size_t count_of(struct span s, const char *these, bool but)
{
    size_t n = 0;

    while (n < s.len && s.at[n] != '\0' && (strchr(these, s.at[n]) == NULL) == but)
        n++;
    return n;
}

static struct span span_trim(struct span s)
{
    s = drop(s, count_of(s, BLANKS, false));
    while (s.len > 0 && strchr(BLANKS, s.at[s.len - 1]) != NULL)
        s.len--;
    return s;
}

/* Returns the length of a variable's name before the connection string, with the = or colon; 0:
 * there is none. */
static size_t assigned(struct span s)
{
    size_t len = count_of(s, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_", false);
    size_t at = len + count_of(drop(s, len), BLANKS, false);

    if (len == 0 || at == s.len)
        return 0;
    return s.at[at] == '=' || span_begins(drop(s, at), ": ") ? at + 1 : 0;
}

/* Removes what surrounds the string in a shell or in a file of variables. */
static struct span span_unwrap(struct span s)
{
    size_t before;

    do {
        s = span_trim(s);
        before = s.len;
        for (size_t i = 0; i < ARRAY_LEN(quotes); i++) {
            size_t open = strlen(quotes[i][0]), end = strlen(quotes[i][1]);

            if (s.len > open + end && span_begins(s, quotes[i][0]) &&
                memcmp(s.at + s.len - end, quotes[i][1], end) == 0)
                s = (struct span){s.at + open, s.len - open - end};
        }
        if (span_begins(s, "export ") || span_begins(s, "psql "))
            s = drop(s, count_of(s, " ", true));
        s = drop(s, assigned(s));
    } while (s.len < before);
    return s;
}

/* Records why the string is rejected. Always returns false. */
PRINTF_LIKE(2, 3) static bool reject(struct db_string *out, const char *format, ...)
{
    int len = snprintf(out->why, sizeof(out->why), "the connection string ");
    va_list args;

    va_start(args, format);
    vsnprintf(out->why + len, sizeof(out->why) - (size_t)len, format, args);
    va_end(args);
    return false;
}

/* Returns whether a message may quote a parameter's name. The name must be a word, and no part of a
 * password: a password may hold an & or a blank, or precede an @. */
static bool may_be_named(struct span text, struct span name)
{
    const struct span before = {text.at, (size_t)(name.at - text.at)};
    const struct span behind = drop(text, before.len);

    return name.len > 0 && name.len < 40 && !span_is(before, "password") && !span_is(behind, "@") &&
           count_of(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-",
                    false) == name.len;
}

static bool reject_unknown(struct db_string *out, struct span text, struct span name)
{
    if (!may_be_named(text, name))
        return reject(out, "has a parameter that libpq does not recognize; if it is part of the "
                           "password, write %%26 for & and %%40 for @ in a URL, or quote it as "
                           "password='...'");
    return reject(out, "has the parameter \"%.*s\", which libpq does not recognize: remove it",
                  (int)name.len, name.at);
}

static int hex(char c)
{
    const char *digits = "0123456789abcdef", *at = strchr(digits, c | 0x20);

    return c != '\0' && at != NULL ? (int)(at - digits) : -1;
}

/* Copies a value, with each %XX decoded. Returns false when the value does not fit into room. */
static bool copy_decoded(struct span value, char *to, size_t room)
{
    size_t len = 0;

    if (span_begins(value, "'") && value.len > 1)
        value = (struct span){value.at + 1, value.len - 2};
    for (size_t i = 0; i < value.len && len < room; i++) {
        bool coded = value.at[i] == '%' && i + 2 < value.len && hex(value.at[i + 1]) >= 0 &&
                     hex(value.at[i + 2]) >= 0;

        to[len++] = coded ? (char)(hex(value.at[i + 1]) * 16 + hex(value.at[i + 2])) : value.at[i];
        i += coded ? 2 : 0;
    }
    to[len < room ? len : 0] = '\0';
    return len < room;
}

/* Keeps the search_path. A list replaces the usual path; a single schema is put before the usual
 * path, which functions need. public is there anyway. */
static bool take_path(struct db_string *out, struct span value)
{
    if (!copy_decoded(value, out->path, sizeof(out->path)))
        return reject(out, "names a schema that is too long");
    if (strpbrk(out->path, ",\" ") != NULL)
        return true;
    if (strcmp(out->path, "public") != 0 && !copy_decoded(value, out->schema, sizeof(out->schema)))
        return reject(out, "names a schema that is too long");
    out->path[0] = '\0';
    return true;
}

static bool libpq_knows(const PQconninfoOption *options, struct span name)
{
    for (; options != NULL && options->keyword != NULL; options++) {
        if (equals(name, options->keyword))
            return true;
    }
    return false;
}

static bool is_ignored(struct span name)
{
    char word[48];

    if (name.len == 0 || name.len > sizeof(word) - 3)
        return false;
    snprintf(word, sizeof(word), " %.*s ", (int)name.len, name.at);
    return strstr(ignored_parameters, word) != NULL;
}

/* Changes another program's sslmode to libpq's word. Returns false if the parameter is left out:
 * true and false name no mode, so they must not replace one that is written. */
static bool take_sslmode(struct db_string *out, struct span *value)
{
    static const char *const others[][2] = {{"no-verify", "require"}, {"false", "prefer"}};
    const bool is_true = equals(*value, "true") || equals(*value, "1");
    const bool is_false = equals(*value, "false");

    if (is_true || is_false)
        out->wants_tls = is_true;
    if (is_true || (is_false && out->has_sslmode))
        return false;
    for (size_t i = 0; i < ARRAY_LEN(others); i++) {
        if (equals(*value, others[i][0]))
            *value = (struct span){others[i][1], strlen(others[i][1])};
    }
    out->has_sslmode |= !is_false;
    return true;
}

/* Appends a parameter under libpq's name, or leaves the parameter out. between: the separator
 * before the parameter. */
static bool take_pair(struct db_string *out, const PQconninfoOption *options, struct span text,
                      struct pair pair, const char *between)
{
    struct span name = pair.name;

    for (size_t i = 0; i < ARRAY_LEN(renamed); i++) {
        if (equals(pair.name, renamed[i][0]))
            name = (struct span){renamed[i][1], strlen(renamed[i][1])};
    }
    if (equals(name, "search_path"))
        return take_path(out, pair.value);
    if (!libpq_knows(options, name))
        return is_ignored(name) || reject_unknown(out, text, name);
    if (equals(name, "sslmode") && !take_sslmode(out, &pair.value))
        return true;
    buf_format(&out->conninfo, "%s%.*s=%.*s", between, (int)name.len, name.at, (int)pair.value.len,
               pair.value.at);
    return true;
}

/* Takes the next name=value of a URL, up to the &. */
static struct pair next_parameter(struct span *rest)
{
    const struct span whole = {rest->at, count_of(*rest, "&", true)};
    const size_t name = count_of(whole, "=", true);

    *rest = drop(*rest, whole.len + (whole.len < rest->len));
    return (struct pair){{whole.at, name}, drop(whole, name + (name < whole.len))};
}

/* Returns the length of a keyword's value: up to a blank, or to the closing '. */
static size_t value_len(struct span s)
{
    const bool quoted = span_begins(s, "'");
    size_t n = quoted;

    while (n < s.len && strchr(quoted ? "'" : BLANKS, s.at[n]) == NULL)
        n += s.at[n] == '\\' && n + 1 < s.len ? 2 : 1;
    return quoted && n < s.len ? n + 1 : n;
}

/* Takes the next name=value of the form with keywords. Returns false when the = is missing. */
static bool next_keyword(struct span *rest, struct pair *pair)
{
    pair->name = (struct span){rest->at, count_of(*rest, "=" BLANKS, true)};
    *rest = span_trim(drop(*rest, pair->name.len));
    if (!span_begins(*rest, "="))
        return false;
    *rest = span_trim(drop(*rest, 1));
    pair->value = (struct span){rest->at, value_len(*rest)};
    *rest = span_trim(drop(*rest, pair->value.len));
    return true;
}

/* Returns the length of a URL without the parameters. As in libpq, a password may hold a ?. */
static size_t place_len(struct span url)
{
    size_t user = count_of(url, "@/", true);

    if (!span_begins(drop(url, user), "@"))
        user = 0;
    return user + count_of(drop(url, user), "?", true);
}

/* In u:p@ss/word@host/name, libpq would take "ss" for the host, and print it in its error. */
static bool has_two_hosts(struct span place)
{
    for (int i = 0; i < 2; i++) {
        place = drop(place, count_of(place, "@", true));
        place = drop(place, count_of(place, "/", true));
    }
    return place.len > 0;
}

/* As in ?sslmode=require?sslmode=verify-full. libpq accepts a ? in a value, but no =. */
static bool has_second_query(struct pair pair)
{
    return span_is(drop(pair.value, count_of(pair.value, "?", true)), "=");
}

/* Reads the part of a URL after ://. */
static bool read_url(struct db_string *out, const PQconninfoOption *options, struct span url)
{
    struct span place = {url.at, place_len(url)};
    struct span rest = drop(url, place.len + (place.len < url.len));
    const char *between = "?";

    if (span_is(place, ":[YOUR"))
        return reject(out, "contains a placeholder: replace [YOUR-PASSWORD] with the password");
    if (has_two_hosts(place))
        return reject(out, "%s", unreadable);
    buf_format(&out->conninfo, "postgresql://%.*s", (int)place.len, place.at);
    while (rest.len > 0) {
        const struct pair pair = next_parameter(&rest);
        const size_t before = out->conninfo.len;

        if (!take_pair(out, options, url, pair, between))
            return false;
        if (out->conninfo.len == before) /* left out: see db_string_warning */
            continue;
        if (has_second_query(pair))
            return reject(out, "%s", second_query);
        between = "&";
    }
    return true;
}

/* Reads the form with keywords: host=... dbname=... */
static bool read_keywords(struct db_string *out, const PQconninfoOption *options, struct span text)
{
    struct span rest = text;
    struct pair pair;

    while (rest.len > 0) {
        if (!next_keyword(&rest, &pair) || !take_pair(out, options, text, pair, " "))
            return false;
    }
    return true;
}

/* Returns the length of the scheme before ://; 0 without a scheme. */
static size_t scheme_len(struct span s)
{
    size_t len =
        count_of(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+.-", false);

    return span_begins(drop(s, len), "://") ? len : 0;
}

static bool is_postgresql(struct span scheme)
{
    static const char *const names[] = {"postgresql", "postgres", "postgis",
                                        "pgsql",      "psql",     "ecto"};

    scheme.len = count_of(scheme, "+", true); /* SQLAlchemy writes postgresql+DRIVER */
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (scheme.len == strlen(names[i]) && strncasecmp(scheme.at, names[i], scheme.len) == 0)
            return true;
    }
    return false;
}

/* Rejects a string that is not meant for libpq, and says how to write it. Always returns false. */
static bool reject_scheme(struct db_string *out, struct span s)
{
    if (span_begins(s, "-") || span_is(s, " psql "))
        return reject(out,
                      "is a psql command: use host=HOST dbname=NAME user=USER password='PASSWORD'");
    return reject(out, "%s", unreadable);
}

/* Translates the string for libpq, or keeps a reason in out->why. */
static bool translate(struct db_string *out, const PQconninfoOption *options, struct span s)
{
    size_t scheme;

    if (span_begins(s, "jdbc:"))
        s = drop(s, strlen("jdbc:"));
    scheme = scheme_len(s);
    if (scheme > 0 && is_postgresql((struct span){s.at, scheme}))
        return read_url(out, options, drop(s, scheme + strlen("://")));
    if (scheme > 0)
        return reject(out, "begins with %.*s://: use postgresql://", scheme < 40 ? (int)scheme : 40,
                      s.at);
    if (span_begins(s, "$"))
        return reject(out, "is a variable name: write env:NAME instead of $NAME");
    if (span_is(s, ";") && (span_begins(s, "pgsql:") || (s.at[0] >= 'A' && s.at[0] <= 'Z')))
        return reject(
            out,
            "is in PHP or .NET format: use host=HOST dbname=NAME user=USER password='PASSWORD'");
    if (span_is(s, "="))
        return read_keywords(out, options, s);
    /* a database's name, or a text that db_hosts_parse refuses */
    buf_add(&out->conninfo, s.at, s.len);
    return true;
}

bool db_string_read(const struct pq *pq, const char *written, struct db_string *out)
{
    const struct span s = span_unwrap((struct span){written, strlen(written)});
    PQconninfoOption *options = pq->PQconninfoParse("", NULL); /* all keywords */
    bool good;

    memset(out, 0, sizeof(*out));
    out->conninfo = SECRET_BUF(STRING_MAX);
    buf_text(&out->conninfo, "");
    good = translate(out, options, s);
    if (options != NULL)
        pq->PQconninfoFree(options);
    if (buf_failed(&out->conninfo))
        return reject(out, "is too long, or memory is exhausted");
    if (good && db_hosts_parse(pq, out->conninfo.data, &out->hosts))
        return true;
    return out->why[0] == '\0' && reject_scheme(out, s);
}

static bool warn_of_pair(struct pair pair, bool in_url, char warning[DB_WHY_MAX])
{
    char name[32], value[PATH_MAX];

    if (in_url && has_second_query(pair))
        snprintf(warning, DB_WHY_MAX, "%s", second_query);
    else if (copy_decoded(pair.name, name, sizeof(name)) &&
             copy_decoded(pair.value, value, sizeof(value)) && db_file_is_relative(name, value))
        snprintf(warning, DB_WHY_MAX,
                 "has a relative path in %s, so programs that start in different directories may "
                 "find different files: begin it with / or ~/",
                 name);
    explicit_bzero(value, sizeof(value));
    return warning[0] != '\0';
}

bool db_string_warning(const char *conninfo, char warning[DB_WHY_MAX])
{
    struct span rest = span_unwrap((struct span){conninfo, strlen(conninfo)});
    struct pair pair;
    size_t scheme;

    warning[0] = '\0';
    if (span_begins(rest, "jdbc:"))
        rest = drop(rest, strlen("jdbc:"));
    scheme = scheme_len(rest);
    if (scheme > 0) {
        rest = drop(rest, scheme + strlen("://"));
        rest = drop(rest, place_len(rest));
        rest = drop(rest, rest.len > 0);
    }
    while (rest.len > 0) {
        if (scheme > 0)
            pair = next_parameter(&rest);
        else if (!next_keyword(&rest, &pair))
            break;
        if (warn_of_pair(pair, scheme > 0, warning))
            return true;
    }
    return false;
}

void db_string_release(struct db_string *s)
{
    buf_release(&s->conninfo);
}
