/* The key application_secret: one secret that signs the keys of all forwards, so that an
 * application needs only one HOOKONCE_SECRET, whatever its providers' secrets are. */
#include "conf_keys.h"

#include <string.h>

#define KEY "application_secret"

/* Every route gets signatures that are made with the secret, and could test guesses against them.
 */
enum { LENGTH_MIN = 16 };

/* The libraries ignore the white space around their secret. */
static bool add_secret(struct conf_reader *r, const struct conf_secret *written,
                       struct secrets *secrets)
{
    static const char space[] = " \t\r\n";
    SCOPED(buf) text = {0};
    const char *value;
    size_t len;

    if (!conf_resolve_as(r, KEY, HOLDS_SECRET, written, SCHEME_SECRET_MAX, &text))
        return false;
    value = text.len > 0 ? text.data + strspn(text.data, space) : "";
    for (len = strlen(value); len > 0 && strchr(space, value[len - 1]) != NULL;)
        len--;
    if (len < LENGTH_MIN || strcspn(value, "\r\n") < len) {
        conf_key_error(r, KEY, written->line,
                       KEY " must be one line of at least %d characters: generate it with "
                           "openssl rand -hex 32",
                       LENGTH_MIN);
        return false;
    }
    r->target.conf->starved |= secrets_add(secrets, value, len) != ST_OK;
    return true;
}

/* The secrets are read for the first sink that uses them. After an error they are read again for
 * the next, so that the error stops exactly those sinks. A program that reads no secrets still
 * checks the literal ones. */
void conf_read_application_secret(struct conf_reader *r, const struct conf_sink *sink)
{
    struct conf *conf = r->target.conf;
    const bool needs_secrets = r->lookup->need != CONF_NO_SECRETS;
    bool ok = true;

    if (!conf_sink_has_application_secret(sink) || conf->application_secrets.count > 0)
        return;
    for (int i = 0; ok && i < conf->written_application.count; i++) {
        const struct conf_secret *written = &conf->written_application.of[i];

        if (needs_secrets || !conf_is_reference(written->text))
            ok = add_secret(r, written, &conf->application_secrets);
    }
    if (!ok || !needs_secrets)
        secrets_release(&conf->application_secrets);
}
