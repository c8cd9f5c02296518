/* tenant.h: the tenants of a section whose path has {tenant}. A tenant exists as long as its secret
 * file does. Its endpoint is a copy of the section, named SECTION/TENANT; a section's own name
 * never contains a slash. The files are read on every use, and nothing is cached. A tenant's name
 * reaches the file system only after it is validated. A struct tenant points into its
 * configuration, and must not outlive it. */
#ifndef HOOKONCE_TENANT_H
#define HOOKONCE_TENANT_H

#include "conf/conf.h"

struct tenant {
    struct conf_endpoint endpoint; /* wrong: why the tenant's files cannot be used */

    /* Private. */
    char name[CONF_ENDPOINT_MAX + 1], error[CONF_ERROR_MAX];
    struct conf_text *texts;
    struct tenant *next;
};

/* Returns the TENANT of an endpoint's name; NULL if the name is a section's. */
const char *tenant_of(const char *endpoint) MUST_CHECK;
/* Returns whether two names of endpoints belong to one section. */
bool tenant_same_section(const char *a, const char *b) MUST_CHECK;
/* Returns whether a filter selects the endpoint: a section's name also selects its tenants. In SQL
 * this is the part under_endpoint. */
bool tenant_selects(const char *filter, const char *endpoint) MUST_CHECK;
/* Returns whether a text contains {tenant}. NULL does not. */
bool tenant_named_in(const char *text) MUST_CHECK;
/* Appends a text with the tenant's name in place of each {tenant}. */
void tenant_expand(const char *text, const char *tenant, struct buf *out);

/* Opens a tenant of a usable section and reads its secrets. ST_PATH: the name is invalid or has no
 * secret file. ST_NOMEM. After ST_OK the caller checks endpoint.wrong, and frees *out with
 * tenant_free. */
enum status tenant_open(const struct conf_endpoint *section, const char *name, struct tenant **out);
/* Like tenant_open, for the tenant in a path that conf_route matched to the section. */
enum status tenant_at(const struct conf_endpoint *section, const char *path, struct tenant **out);
void tenant_free(struct tenant *tenant);
SCOPED_POINTER(tenant, tenant_free);

/* For commands. Like conf_endpoint, but for SECTION/TENANT returns the tenant's own endpoint, with
 * its secrets, which conf_free frees. NULL: there is no such endpoint, or no memory. */
const struct conf_endpoint *tenant_endpoint(struct conf *conf, const char *name);

/* The printf format of the warning about tenant_survey.stray. */
#define TENANT_STRAY                                                                               \
    "the file \"%s\" is ignored: a tenant's name has up to 64 letters, digits, - and _, begins with a letter or digit, and is not healthz"

struct tenant_survey {
    int count;                        /* tenants, including the broken ones */
    char error[CONF_ERROR_MAX];       /* about the directory, or the broken tenants; "": none */
    char paste_error[CONF_ERROR_MAX]; /* a likely paste error of one tenant; "": none */
    char placeholder[CONF_ERROR_MAX]; /* likewise, a secret that only points elsewhere */
    char writable[CONF_ERROR_MAX];    /* likewise, a world-writable secret file */
    char empty[CONF_ERROR_MAX];       /* likewise, an empty secret; only without conf */
    char several[CONF_ERROR_MAX];     /* likewise, several secrets and a forward; only with conf */
    char stray[256];                  /* a file that belongs to no tenant; "": none */
};

/* Checks the files of all tenants of a usable section. If conf is given, reads the files, and also
 * finds tenants whose path belongs to another endpoint. If conf is NULL, needs no access to
 * secrets: checks the files' metadata, and looks for placeholders in those that it can read. */
void tenant_survey(const struct conf *conf, const struct conf_endpoint *section,
                   struct tenant_survey *survey);

#endif
