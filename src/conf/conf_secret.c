/* Reads secrets, and values that are written like secrets: as they are, as env:NAME or as
 * file:PATH. */
#include "common/audience.h"
#include "common/charset.h"
#include "conf_keys.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

bool conf_read_text(FILE *file, char *text, size_t room)
{
    struct buf whole;
    char *to;
    bool one;

    buf_init(&whole, 2 * room); /* UTF-16 has two bytes for a letter */
    to = buf_space(&whole, 2 * room);
    if (to != NULL)
        buf_grew(&whole, fread(to, 1, 2 * room, file));
    one = to != NULL && charset_plain(&whole) == ST_OK && whole.len < room &&
          memchr(whole.data, '\0', whole.len) == NULL;
    snprintf(text, room, "%s", one ? whole.data : "");
    buf_wipe(&whole);
    return one;
}

static bool read_secret_file(struct conf_reading *r, const char *what,
                             const struct conf_secret *written, char *text, size_t room)
{
    const char *path = conf_file_of(written->text);
    char whole[CONF_PATH_MAX];
    bool found;
    FILE *file;
    struct stat st;

    found = conf_whole_path(path, whole);
    file = found ? fopen(whole, "r") : NULL;
    if (found)
        conf_note_file(r->target.conf, whole, file);
    if (file == NULL) {
        conf_mistake(r, written->line,
                     "%s: the file \"%s\" cannot be read (%s): use an absolute path, and make it "
                     "readable by uid %ld",
                     what, path, found ? strerror(errno) : "not an absolute path", (long)geteuid());
        return false;
    }
    setvbuf(file, NULL, _IONBF, 0); /* no copy stays in a buffer */
    if (!conf_read_text(file, text, room))
        conf_mistake(
            r, written->line,
            "%s: the file \"%s\" is too long or not plain text: it must contain only the value",
            what, path);
    if (fstat(fileno(file), &st) != 0 || (st.st_mode & S_IROTH) != 0)
        conf_mistake(r, written->line,
                     ADVICE("%s: the file \"%s\" is world-readable: chmod 600 it",
                            "%s: the file \"%s\" is world-readable: set its mode to 600"),
                     what, path);
    fclose(file);
    return conf_good(r);
}

bool conf_resolve(struct conf_reading *r, const char *what, const struct conf_secret *written,
                  char *text, size_t room)
{
    const char *value = written->text, *name = conf_env_of(value);

    if (conf_file_of(value) != NULL)
        return read_secret_file(r, what, written, text, room);
    if (name != NULL) {
        /* a request header can make such a variable: anybody could set the secret */
        value = strncmp(name, "HTTP_", 5) == 0 ? NULL : conf_variable(r->lookup, name);
        conf_note_variable(r->target.conf, name, value);
        if (value == NULL) {
            conf_mistake(
                r, written->line,
                "%s: environment variable %s is not set: set it for the web server, or use "
                "file:PATH",
                what, name);
            return false;
        }
    }
    if ((size_t)snprintf(text, room, "%s", value) >= room) {
        conf_mistake(r, written->line, "%s is longer than %zu bytes", what, room - 1);
        return false;
    }
    return true;
}

const char *conf_add_secret(struct conf_target *t, struct conf_secrets *to, const char *value)
{
    if (strcmp(value, CONF_MASK) == 0)
        return ADVICE("is masked: replace the mask from hookonce config with the secret",
                      "is masked: replace the mask with the secret");
    if (to->count == SECRETS_MAX)
        return "exceeds the limit of eight secrets: remove old ones";
    t->conf->holds_secret = t->conf->holds_secret || !conf_stands_elsewhere(value);
    to->of[to->count].line = t->line;
    return conf_set_text(t, &to->of[to->count++].text, value);
}

void conf_take_secrets(struct conf_reading *r, const char *whose, const char *name,
                       const struct conf_secrets *written, struct scheme_policy *policy)
{
    char text[SCHEME_SECRET_MAX + 1];
    const char *wrong;

    for (int i = 0; i < written->count && conf_good(r); i++) {
        if (!conf_resolve(r, "secret", &written->of[i], text, sizeof(text)))
            break;
        wrong = scheme_secret(policy, text);
        r->target.conf->starved |= wrong == scheme_starved;
        if (wrong != NULL)
            conf_mistake(r, written->of[i].line, "the secret of %s \"%s\" %s", whose, name, wrong);
    }
    explicit_bzero(text, sizeof(text));
}

bool conf_stands_elsewhere(const char *value)
{
    return conf_env_of(value) != NULL || conf_file_of(value) != NULL;
}

void conf_show_secrets(const struct conf_secrets *secrets, const char *key, struct buf *out)
{
    for (int i = 0; i < secrets->count; i++) {
        const char *text = secrets->of[i].text;

        if (i > 0)
            buf_format(out, "\n%s = ", key);
        buf_text(out, conf_stands_elsewhere(text) ? text : CONF_MASK);
    }
}
