/* Makes a tenant's endpoint from its section and its files. */
#include "conf/tenant.h"

#include "conf_keys.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { FILE_MAX = 2 * SCHEME_SECRET_MAX };

static void fail(struct tenant *t, const char *path, const char *subject, const char *problem)
{
    if (t->endpoint.wrong != NULL)
        return;
    snprintf(t->error, sizeof(t->error), "tenant %s: secret file %.600s: %s%s", tenant_of(t->name),
             path, subject, problem);
    t->endpoint.wrong = t->error;
}

/* Returns NULL, or why the file cannot be used. O_NONBLOCK: a FIFO must not stall the process. */
static const char *read_file(const char *path, char text[FILE_MAX])
{
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    FILE *file = fd < 0 ? NULL : fdopen(fd, "r");
    const char *problem = file == NULL ? strerror(errno) : NULL;
    struct stat st;

    if (file == NULL) {
        if (fd >= 0)
            close(fd);
        return problem;
    }
    setvbuf(file, NULL, _IONBF, 0); /* no copy stays in a buffer */
    if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode))
        problem = "not a regular file";
    else if ((problem = conf_file_problem(&st)) == NULL && !conf_read_text(file, text, FILE_MAX))
        problem = "the file is too long or not plain text";
    fclose(file);
    return problem;
}

/* Returns the length of the first secret: a line, or a public key in PEM. */
static size_t secret_len(const char *text)
{
    const char *end = strncmp(text, "-----BEGIN ", 11) == 0 ? strstr(text, "-----END ") : NULL;

    return end == NULL ? strcspn(text, "\r\n") : (size_t)(end - text) + strcspn(end, "\r\n");
}

/* Among several lines, such a one would become a key that anybody can guess. */
static bool is_comment(const char *line)
{
    const char *space = line + strcspn(line, " \t");

    return strncmp(line, "-----BEGIN ", 11) != 0 &&
           (strchr("#;", line[0]) != NULL || strncmp(line, "//", 2) == 0 ||
            space[strspn(space, " \t")] != '\0');
}

static const char *take_secrets(struct scheme_policy *policy, char *text)
{
    const char *wrong = NULL;

    while (wrong == NULL && *(text += strspn(text, " \t\r\n")) != '\0') {
        char *secret = text;

        text += secret_len(text);
        if (*text != '\0')
            *text++ = '\0';
        if (is_comment(secret) &&
            (policy->secrets.count > 0 || text[strspn(text, " \t\r\n")] != '\0'))
            return "has a comment, or a line with a space: write only the secrets, one on each line";
        wrong = scheme_secret(policy, secret);
    }
    return wrong == NULL && policy->secrets.count == 0 ? "is empty" : wrong;
}

static void read_secrets(struct tenant *t)
{
    char path[CONF_PATH_MAX] = "", text[FILE_MAX] = "";
    const char *problem = conf_tenant_file(t->endpoint.written.of[0].text, tenant_of(t->name), path)
                              ? read_file(path, text)
                              : strerror(ENAMETOOLONG);

    if (problem != NULL)
        fail(t, path, "", problem);
    else if ((problem = take_secrets(&t->endpoint.policy, text)) != NULL)
        fail(t, path, "the secret ", problem);
    explicit_bzero(text, sizeof(text));
}

static const char *keep(struct tenant *t, const char *text)
{
    const char *kept = text == NULL ? NULL : conf_text_add(&t->texts, text);

    if (kept == NULL)
        t->endpoint.wrong = status_text(ST_NOMEM);
    return kept;
}

/* Returns the start of a file, up to a character of ends; NULL if the file cannot be used, which
 * makes the tenant unusable only if the value is needed. */
static const char *read_value(struct tenant *t, const struct conf_secrets *written,
                              const char *ends, bool needed)
{
    char path[CONF_PATH_MAX] = "", text[FILE_MAX] = "";
    const char *value = NULL, *problem;

    problem = conf_tenant_file(written->of[0].text, tenant_of(t->name), path)
                  ? read_file(path, text)
                  : strerror(ENAMETOOLONG);
    text[strcspn(text, ends)] = '\0';
    if (problem == NULL && text[0] != '\0')
        value = keep(t, text);
    else if (needed)
        fail(t, path, "", problem != NULL ? problem : "the value is empty");
    explicit_bzero(text, sizeof(text));
    return value;
}

static void expand(struct tenant *t, const char **text)
{
    struct buf expanded;

    if (*text == NULL)
        return;
    buf_init(&expanded, INT32_MAX);
    tenant_expand(*text, tenant_of(t->name), &expanded);
    *text = keep(t, buf_failed(&expanded) ? NULL : expanded.data);
    buf_release(&expanded);
}

static void fill(struct tenant *t, const struct conf_endpoint *section, const char *name)
{
    struct conf_endpoint *e = &t->endpoint;

    *e = *section; /* which has no secrets */
    snprintf(t->name, sizeof(t->name), "%s/%s", section->name, name);
    e->name = t->name;
    expand(t, &e->path);
    expand(t, &e->api);
    expand(t, &e->policy.url);
    read_secrets(t);
    if (conf_is_per_tenant(&e->written_token))
        e->policy.verify_token = read_value(t, &e->written_token, "\r\n", true);
    if (conf_needs_api_key(e)) {
        e->policy.api = e->api;
        e->policy.api_key = e->api_key = read_value(t, &e->written_key, " \t\r\n", true);
    }
}

enum status tenant_open(const struct conf_endpoint *section, const char *name, struct tenant **out)
{
    *out = NULL;
    if (conf_tenant_unknown(section, name))
        return ST_PATH;
    *out = calloc(1, sizeof(**out));
    if (*out == NULL)
        return ST_NOMEM;
    fill(*out, section, name);
    return ST_OK;
}

enum status tenant_at(const struct conf_endpoint *section, const char *path, struct tenant **out)
{
    char name[CONF_TENANT_MAX + 2] = ""; /* a name that is cut off stays too long */
    const char *segment = NULL;

    if (conf_path_matches(section->path, path, &segment) && segment != NULL)
        snprintf(name, sizeof(name), "%.*s", (int)strcspn(segment, "/"), segment);
    return tenant_open(section, name, out);
}

void tenant_free(struct tenant *tenant)
{
    if (tenant == NULL)
        return;
    secrets_release(&tenant->endpoint.policy.secrets);
    conf_texts_free(tenant->texts);
    free(tenant);
}

/* The responder never gets this far with such a tenant: its requests go to the other endpoint. */
static void check_route(const struct conf *conf, struct tenant *t)
{
    const struct conf_endpoint *other =
        t->endpoint.wrong == NULL ? conf_route(conf, t->endpoint.path) : NULL;

    if (other == NULL || tenant_same_section(other->name, t->name))
        return;
    snprintf(t->error, sizeof(t->error),
             "tenant %s: its path belongs to endpoint %s: rename the tenant", tenant_of(t->name),
             other->name);
    t->endpoint.wrong = t->error;
}

enum status conf_tenant_load(const struct conf *conf, const struct conf_endpoint *section,
                             const char *name, struct tenant **out)
{
    enum status status = tenant_open(section, name, out);
    struct conf_endpoint *e = status == ST_OK ? &(*out)->endpoint : NULL;

    if (e == NULL)
        return status;
    if (e->written_key.count > 0 && e->api_key == NULL)
        e->api_key = read_value(*out, &e->written_key, " \t\r\n", false);
    check_route(conf, *out);
    return ST_OK;
}

const struct conf_endpoint *tenant_endpoint(struct conf *conf, const char *name)
{
    const struct conf_endpoint *section = conf_endpoint(conf, name);
    struct tenant *t;

    if (section == NULL || section->wrong != NULL || tenant_of(name) == NULL)
        return section;
    if (conf_tenant_load(conf, section, tenant_of(name), &t) != ST_OK)
        return NULL;
    t->next = conf->tenants;
    conf->tenants = t;
    return &t->endpoint;
}
