#include "common/status.h"

#include "common/audience.h"

/* Exit codes: 0 done, 1 failed, 2 usage, 3 configuration, 4 database; ST_CHECK_* have those of
 * monitoring plugins. */
enum { EXIT_DONE, EXIT_FAILED, EXIT_USAGE, EXIT_CONF, EXIT_DB };

struct status_row {
    const char *word;
    const char *text;
    int http;
    int exit_code;
    bool retry;
    bool signature; /* the signature is invalid: some providers want 401 */
};

static const struct status_row rows[ST_COUNT] = {
    [ST_OK] = {"ok", "done", 200, EXIT_DONE, false},

    [ST_METHOD] = {"method_not_allowed", "only POST is allowed", 405, EXIT_FAILED, false},
    [ST_PATH] = {"no_such_endpoint", "no endpoint has this path", 404, EXIT_FAILED, false},
    [ST_LENGTH_MISSING] = {"length_required", "the request has no Content-Length", 411, EXIT_FAILED,
                           false},
    [ST_LENGTH] = {"length_malformed", "Content-Length is not a valid number", 400, EXIT_FAILED,
                   false},
    [ST_TOO_LARGE] = {"body_too_large", "the body exceeds the size limit", 413, EXIT_FAILED, false},
    [ST_ENCODING] = {"content_encoding", "Content-Encoding is not supported", 415, EXIT_FAILED,
                     false},

    [ST_BODY_SHORT] = {"body_short", "the body is truncated", 400, EXIT_FAILED, false},
    [ST_BODY_UNDELIMITED] = {"body_undelimited", "nothing shows that the body is whole", 411,
                             EXIT_FAILED, false},
    [ST_BODY_LONG] = {"body_long", "the body is longer than declared", 400, EXIT_FAILED, false},
    [ST_BODY_SLOW] = {"body_slow", "timed out reading the body", 400, EXIT_FAILED, false},

    [ST_SIG_MISSING] = {"signature_missing", "the signature header is missing", 400, EXIT_FAILED,
                        false, true},
    [ST_SIG_MALFORMED] = {"signature_malformed", "the signature header is malformed", 400,
                          EXIT_FAILED, false, true},
    [ST_SIG_T_TWICE] = {"timestamp_given_twice", "the timestamp is given twice", 400, EXIT_FAILED,
                        false, true},
    [ST_SIG_FORGED] = {"signature_mismatch", "no signature matches", 400, EXIT_FAILED, false, true},
    [ST_SIG_STALE] = {"signature_stale", "the signature has expired", 400, EXIT_FAILED, false,
                      true},
    [ST_SIG_REUSED] = {"signature_reused", "the signature was already used for another event", 400,
                       EXIT_FAILED, false, true},
    [ST_SIG_EARLY] = {"signature_early",
                      "the signature's timestamp is in the future: check the clock", 400,
                      EXIT_FAILED, false, true},
    [ST_CERTIFICATE] = {"certificate_unavailable", "the provider's certificate is unavailable", 503,
                        EXIT_FAILED, false},
    [ST_KEYS] = {"keys_unavailable", "the provider's public keys are unavailable", 503, EXIT_FAILED,
                 false},
    [ST_KEYS_LIMIT] = {"key_unknown", "the token's key is not known yet", 429, EXIT_FAILED, false},
    [ST_SIG_CLAIM] = {"claim_mismatch", "a claim of the token is missing or wrong", 400,
                      EXIT_FAILED, false, true},
    [ST_SIG_BODY] = {"body_not_signed", "the URL does not contain the digest of this body", 400,
                     EXIT_FAILED, false, true},
    [ST_SIG_IN_FORM] = {"unexpected_form", "the request is a signed form, not JSON", 400,
                        EXIT_FAILED, false, true},
    [ST_SIG_NOT_POST] = {"not_a_post", "the delivery is not a POST request", 405, EXIT_FAILED,
                         false},
    [ST_SIG_ELEMENT] = {"element_rejected", "an element of a list does not verify", 400,
                        EXIT_FAILED, false},

    [ST_JSON] = {"not_json", "the body is not JSON in UTF-8", 400, EXIT_FAILED, false},
    [ST_JSON_DEPTH] = {"json_too_deep", "the JSON is nested too deeply", 400, EXIT_FAILED, false},
    [ST_JSON_OBJECT] = {"not_an_object", "the JSON is not an object", 400, EXIT_FAILED, false},
    [ST_FORM] = {"form_malformed", "the form is malformed or too large", 400, EXIT_FAILED, false},
    [ST_EVENT_ID] = {"no_event_id", "the event has no usable id", 400, EXIT_FAILED, false},
    [ST_RETURNED] = {"forward_returned", "a forward has returned to hookonce", 400, EXIT_FAILED,
                     false},

    [ST_PROVIDER_API] = {"provider_api_failed",
                         "the provider's API did not return the event's object", 503, EXIT_FAILED,
                         false},

    [ST_DB_DOWN] = {"database_unavailable", "the database cannot be reached", 503, EXIT_DB, true},
    [ST_DB_DENIED] = {"database_unavailable", "the database cannot be opened", 503, EXIT_DB, false},
    [ST_DB_LOST] = {"database_lost", "the connection to the database was lost", 503, EXIT_DB, true},
    [ST_DB_RETRY] = {"database_conflict", "conflict with a concurrent transaction", 503, EXIT_DB,
                     true},
    [ST_DB_TIMEOUT] = {"database_timeout", "the database timed out", 503, EXIT_DB, false},
    [ST_DB_SQL] = {"handler_failed", "an SQL statement failed", 500, EXIT_DB, false},
    [ST_DB_SCHEMA] =
        {"schema_missing",
         "a table or privilege is missing (if hookonce's own tables were lost, restore them; otherwise run hookonce migrate and see db/roles.sql)",
         500, EXIT_DB, false},
    [ST_DB_CHARSET] = {"database_not_utf8", "the database's encoding is not UTF8", 500, EXIT_DB,
                       false},
    [ST_DB_OLD] = {"database_too_old", "the PostgreSQL server is too old", 500, EXIT_DB, false},
    [ST_DB_SCHEMA_OLD] = {"schema_too_old", "the schema is too old (run: hookonce migrate)", 503,
                          EXIT_DB, false},

    [ST_PARK] = {"parked", "the event failed with a non-retryable error", 200, EXIT_FAILED, false},

    [ST_CONF] = {"not_configured", "the configuration is missing or invalid", 500, EXIT_CONF,
                 false},
    [ST_NOMEM] = {"out_of_memory", "out of memory", 500, EXIT_FAILED, false},
    [ST_INTERNAL] = {"internal_error", "a library call failed", 500, EXIT_FAILED, false},
    [ST_IO] = {"io_error", "a file or connection could not be read or written", 500, EXIT_FAILED,
               false},
    [ST_USAGE] = {"usage", "invalid command line", 500, EXIT_USAGE, false},
    [ST_CHECK_WARNING] = {"warning", "a warning threshold is exceeded", 500, 1, false},
    [ST_CHECK_CRITICAL] = {"critical", "a critical threshold is exceeded", 500, 2, false},
    [ST_CHECK_UNKNOWN] = {"unknown", "the status could not be determined", 500, 3, false},
    [ST_REFUSED] = {"refused", "the server rejected the request", 500, EXIT_FAILED, false},
};

static const struct status_row *row(enum status s)
{
    return &rows[(unsigned)s < ST_COUNT ? s : ST_INTERNAL];
}

const char *status_word(enum status s)
{
    return row(s)->word;
}

const char *status_text(enum status s)
{
    if (s == ST_DB_SCHEMA_OLD)
        return ADVICE(row(s)->text, "the schema is too old (migrate it on the Setup page)");
    return s == ST_DB_SCHEMA ? ADVICE(row(s)->text, "a table or privilege is missing")
                             : row(s)->text;
}

int status_http(enum status s)
{
    return row(s)->http;
}

int status_http_to(enum status s, bool wants_401)
{
    return wants_401 && row(s)->signature ? 401 : row(s)->http;
}

int status_exit(enum status s)
{
    return row(s)->exit_code;
}

bool status_of_database(enum status s)
{
    return row(s)->exit_code == EXIT_DB;
}

bool status_retry(enum status s)
{
    return row(s)->retry;
}
