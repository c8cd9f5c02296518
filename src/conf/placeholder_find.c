/* Looks for placeholders and empty values among the secrets of an endpoint or a sink. */
#include "common/pem.h"
#include "conf/placeholder.h"
#include "conf_keys.h"

#include <stdlib.h>
#include <string.h>

/* Copies what a written secret stands for. Returns false if this process cannot read it. */
static bool peek(const char *written, const char *tenant, char text[CONF_SECRET_FILE_MAX])
{
    const char *file = conf_file_of(written), *name = conf_env_of(written);
    const char *value = file != NULL ? NULL : name != NULL ? getenv(name) : written;
    char path[CONF_PATH_MAX];
    SCOPED(buf) read = {0};

    snprintf(text, CONF_SECRET_FILE_MAX, "%s", value != NULL ? value : "");
    if (file == NULL || !(tenant != NULL ? conf_tenant_file(written, tenant, path)
                                         : conf_absolute_path(file, path)))
        return value != NULL;
    if (conf_read_file(path, HOLDS_SECRET_OR_KEY, &read) != NULL)
        return false;
    snprintf(text, CONF_SECRET_FILE_MAX, "%s", read.data);
    return true;
}

/* A file may hold several secrets, or one in quotes. */
static const char *check_lines(char *text, const char *(*check)(const char *))
{
    const char *problem = NULL;
    char *rest = NULL;

    for (char *line = strtok_r(text, "\r\n", &rest); line != NULL && problem == NULL;
         line = strtok_r(NULL, "\r\n", &rest)) {
        size_t len = strlen(line);

        while (len > 0 && strchr(" \t\"'", line[len - 1]) != NULL)
            line[--len] = '\0';
        problem = check(line + strspn(line, " \t\"'"));
    }
    return problem;
}

/* Returns what is wrong with a secret's whole text, which it may overwrite; or NULL. */
typedef const char *secret_check(char *text);

/* A file of public keys may have comments. */
static const char *check_placeholder(char *text)
{
    return pem_is_in(text) ? NULL : check_lines(text, placeholder_in_secret);
}

static const char *check_empty(char *text)
{
    return text[strspn(text, " \t\r\n\"'")] == '\0' ? "is empty" : NULL;
}

struct owner {
    const char *kind, *name;
    const char *tenant; /* NULL: none */
};

static bool find(const struct owner *owner, const char *key, const struct conf_secret *written,
                 secret_check *check, char out[CONF_ERROR_MAX])
{
    const bool is_reference = conf_is_reference(written->text);
    char text[CONF_SECRET_FILE_MAX];
    const char *problem = peek(written->text, owner->tenant, text) ? check(text) : NULL;

    explicit_bzero(text, sizeof(text));
    if (problem != NULL)
        snprintf(out, CONF_ERROR_MAX, "the %s of %s \"%s%s%s\" (line %d%s%.500s) %s", key,
                 owner->kind, owner->name, owner->tenant != NULL ? "/" : "",
                 owner->tenant != NULL ? owner->tenant : "", written->line,
                 is_reference ? ", read from " : "", is_reference ? written->text : "", problem);
    return problem != NULL;
}

static bool find_in_secrets(const struct owner *owner, const char *key,
                            const struct conf_secrets *written, secret_check *check,
                            char out[CONF_ERROR_MAX])
{
    for (int i = 0; i < written->count; i++) {
        if (find(owner, key, &written->of[i], check, out))
            return true;
    }
    return false;
}

static bool find_in_endpoint(const struct conf_endpoint *e, const char *tenant, secret_check *check,
                             char out[CONF_ERROR_MAX])
{
    const struct owner owner = {"endpoint", e->name, tenant};
    const struct {
        const char *key;
        const struct conf_secrets *written;
    } all[] = {
        {"secret", &e->written}, {"api_key", &e->written_key}, {"verify_token", &e->written_token}};

    for (size_t i = 0; i < ARRAY_LEN(all); i++) {
        const bool per_tenant = e->has_tenants && conf_is_per_tenant(all[i].written);

        if (per_tenant == (tenant != NULL) &&
            find_in_secrets(&owner, all[i].key, all[i].written, check, out))
            return true;
    }
    return false;
}

bool placeholder_in_endpoint(const struct conf_endpoint *e, const char *tenant,
                             char out[CONF_ERROR_MAX])
{
    return find_in_endpoint(e, tenant, check_placeholder, out);
}

bool empty_secret_in_endpoint(const struct conf_endpoint *e, const char *tenant,
                              char out[CONF_ERROR_MAX])
{
    return find_in_endpoint(e, tenant, check_empty, out);
}

static const char *check_header_line(const char *value)
{
    return placeholder_in_credential(value) ? placeholder_in_secret(value) : NULL;
}

static const char *check_header(char *text)
{
    return check_lines(text, check_header_line);
}

bool placeholder_in_sink(const struct conf_sink *sink, char out[CONF_ERROR_MAX])
{
    const struct owner owner = {sink->kind, sink->name, NULL};

    for (int i = 0; i < sink->header_count; i++) {
        if (find(&owner, "header", &sink->headers[i].written, check_header, out))
            return true;
    }
    if (conf_sink_has_application_secret(sink))
        return find_in_secrets(&owner, "application_secret", &sink->conf->written_application,
                               check_placeholder, out);
    return find_in_secrets(&owner, "secret", &sink->written, check_placeholder, out);
}

bool empty_secret_in_sink(const struct conf_sink *sink, char out[CONF_ERROR_MAX])
{
    const struct owner owner = {sink->kind, sink->name, NULL};

    if (conf_sink_has_application_secret(sink))
        return find_in_secrets(&owner, "application_secret", &sink->conf->written_application,
                               check_empty, out);
    return find_in_secrets(&owner, "secret", &sink->written, check_empty, out);
}
