/* Checks the directory of a section's tenants, for status, config and doctor. */
#include "conf/tenant.h"

#include "common/text.h"
#include "conf/paste_error.h"
#include "conf_keys.h"

#include <dirent.h>
#include <errno.h>
#include <string.h>

struct walk {
    const struct conf *conf;
    const struct conf_endpoint *section;
    struct tenant_survey *survey;
    int broken;
    char name[CONF_TENANT_MAX + 1]; /* of the first broken tenant, whatever the directory's order */
    char error[CONF_ERROR_MAX];
};

/* Returns whether a directory's entry has the form that a key gives to its files. */
static bool has_form(const struct conf_secrets *written, const char *entry)
{
    const char *suffix = entry + strcspn(entry, "."), *form;

    if (!conf_is_per_tenant(written))
        return false;
    form = strstr(written->of[0].text, CONF_TENANT_PART) + strlen(CONF_TENANT_PART);
    return strcspn(form, "/") == strlen(suffix) && strncmp(form, suffix, strlen(suffix)) == 0;
}

static void note_broken(struct walk *w, const char *name, const char *error)
{
    if (w->broken++ > 0 && strcmp(name, w->name) > 0)
        return;
    snprintf(w->name, sizeof(w->name), "%.*s", CONF_TENANT_MAX, name);
    snprintf(w->error, sizeof(w->error), "%s", error);
}

static void check_tenant(struct walk *w, const char *name)
{
    char path[CONF_PATH_MAX], error[CONF_ERROR_MAX];
    struct tenant *t = NULL;

    w->survey->count++;
    if (w->conf == NULL) {
        if (conf_tenant_file(w->section->written.of[0].text, name, path) &&
            !conf_secret_file_ok(path, error))
            note_broken(w, name, error);
    } else if (conf_tenant_load(w->conf, w->section, name, &t) == ST_OK) {
        if (t->endpoint.wrong != NULL)
            note_broken(w, name, t->endpoint.wrong);
        else if (paste_error_in_endpoint(&t->endpoint, error))
            snprintf(w->survey->paste_error, sizeof(w->survey->paste_error), "%s", error);
    }
    tenant_free(t);
}

static void visit(struct walk *w, const char *entry)
{
    const struct conf_endpoint *e = w->section;
    char name[CONF_TENANT_MAX + 2];

    snprintf(name, sizeof(name), "%.*s", (int)strcspn(entry, "."), entry);
    if (has_form(&e->written, entry) && conf_tenant_name(name)) {
        if (!conf_tenant_unknown(e, name))
            check_tenant(w, name);
    } else if (entry[0] != '.' && !has_form(&e->written_key, entry) &&
               !has_form(&e->written_token, entry)) {
        text_clean(w->survey->stray, sizeof(w->survey->stray), entry, CONF_TENANT_MAX + 8, 0);
    }
}

void tenant_survey(const struct conf *conf, const struct conf_endpoint *section,
                   struct tenant_survey *survey)
{
    struct walk w = {.conf = conf, .section = section, .survey = survey};
    char path[CONF_PATH_MAX];
    DIR *directory;

    memset(survey, 0, sizeof(*survey));
    conf_tenant_directory(section, path);
    directory = opendir(path);
    if (directory == NULL) {
        if (conf != NULL || errno != EACCES) /* the responder may run as another user */
            snprintf(survey->error, sizeof(survey->error), "tenant directory %.600s: %s", path,
                     strerror(errno));
        return;
    }
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;)
        visit(&w, entry->d_name);
    closedir(directory);
    if (w.broken > 1)
        snprintf(survey->error, sizeof(survey->error), "%.900s (one of %d unusable tenants)",
                 w.error, w.broken);
    else
        snprintf(survey->error, sizeof(survey->error), "%s", w.error);
}
