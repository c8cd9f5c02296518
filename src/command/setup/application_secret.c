/* Generates the secret that an application has as HOOKONCE_SECRET. It is kept with the
 * configuration, so that it outlives the database. */
#include "setup.h"

#include "cli/cmd.h"
#include "common/encode.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

enum { SECRET_BYTES = 32 };

static bool lacks_secret(const struct setup *s, const struct conf *conf)
{
    const struct conf_endpoint *e = conf != NULL ? conf_endpoint(conf, s->name) : NULL;

    if (conf != NULL && conf->written_application.count > 0)
        return false;
    if (e == NULL || e->forwards.count == 0) /* a dry run has not written the forward */
        return s->forward != NULL;
    for (int i = 0; e->wrong == NULL && i < e->forwards.count; i++) {
        if (conf_sink_shares_secret(e->forwards.sinks[i]))
            return true;
    }
    return false;
}

/* Writes the path of the file whose readers the new secret gets: the endpoint's secret, whatever
 * its name. A world-readable configuration does not show which user runs the programs. Only root
 * can give a file another owner. */
static void choose_model(const struct setup *s, char model[CONF_PATH_MAX])
{
    const struct conf_endpoint *e = s->existing;
    const char *file =
        e != NULL && e->written.count > 0 ? conf_file_of(e->written.of[0].text) : NULL;
    struct stat st;

    if (file != NULL && stat(file, &st) == 0 && (s->root || st.st_uid == geteuid()))
        snprintf(model, CONF_PATH_MAX, "%s", file);
    else
        setup_secret_path(s, model);
}

static enum status generate(const struct setup *s, const char *path)
{
    char model[CONF_PATH_MAX];
    unsigned char bytes[SECRET_BYTES];
    SCOPED(buf) text = SECRET_BUF(4 * SECRET_BYTES);

    if (getrandom(bytes, sizeof(bytes), 0) != (ssize_t)sizeof(bytes))
        return cmd_fail(ST_IO, "cannot generate a secret: %s", strerror(errno));
    encode(ENCODE_HEX, bytes, sizeof(bytes), &text);
    explicit_bzero(bytes, sizeof(bytes));
    buf_text(&text, "\n");
    choose_model(s, model);
    return setup_write_secret(s, path, model, &text);
}

/* A file that exists is kept, because the application may have its secret already. */
enum status setup_application_secret(const struct setup *s)
{
    char path[CONF_PATH_MAX], value[sizeof("file:") + CONF_PATH_MAX];
    SCOPED(conf) *conf = NULL;

    if (s->name == NULL || (s->forward == NULL && !s->once))
        return ST_OK;
    TRY(setup_load_conf(s, &conf));
    if (!lacks_secret(s, conf))
        return ST_OK;
    setup_path_beside(s, "application-secret", path);
    snprintf(value, sizeof(value), "file:%s", path);
    if (!s->dry && access(path, F_OK) != 0)
        TRY(generate(s, path));
    if (!s->dry)
        TRY(setup_add_global(s, "application_secret", value));
    setup_created(s, "%s, with your application's HOOKONCE_SECRET", path);
    return ST_OK;
}
