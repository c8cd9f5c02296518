/* spool_site.h: keeps the files of sites apart that may share a spool. A file carries the name of
 * its site in HOOKONCE_SITES. Where a variable gives one configuration file several databases, a
 * file in the default directory names its database and schema instead. Every file in a default
 * directory has some name, because one without is from another site, whose key spool names that
 * directory. */
#ifndef HOOKONCE_SPOOL_SITE_H
#define HOOKONCE_SPOOL_SITE_H

#include "common/compiler.h"
#include "conf/conf.h"

#define SPOOL_SITE_MAX 32

/* Returns the name for a site's files, which may be written into room; NULL: they need none. */
const char *spool_site_name(const struct conf *conf, char room[SPOOL_SITE_MAX]);
/* Returns whether a file with this name, which may be NULL, is the configuration's to replay. */
bool spool_site_owns(const struct conf *conf, const char *name) MUST_CHECK;

#endif
