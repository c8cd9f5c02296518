/* backup_site.h: tells which configurations belong to the site of the daily backup. Uses no
 * database. */
#ifndef HOOKONCE_SPOOL_BACKUP_SITE_H
#define HOOKONCE_SPOOL_BACKUP_SITE_H

#include "common/compiler.h"
#include "conf/conf.h"

#define BACKUP_CONF      "/etc/hookonce.conf" /* whose database is dumped */
#define BACKUP_STATE_DIR "/var/lib/hookonce-backup"
#define BACKUP_STATE     BACKUP_STATE_DIR "/state" /* exists while the backup is enabled */

/* Returns whether the path leads to BACKUP_CONF. */
bool backup_is_own_file(const char *path) MUST_CHECK;

enum backup_coverage {
    BACKUP_OMITS,     /* the configuration is another site's */
    BACKUP_MAY_COVER, /* it seems to belong to the same installation, as with a pooler */
    BACKUP_COVERS,
};

/* Tells whether the daily backup, if enabled, dumps a configuration's database. With separate
 * roles, an installation has a file for each. May read BACKUP_CONF. */
enum backup_coverage backup_coverage(const struct conf *conf) MUST_CHECK;

/* Returns whether a configuration's events go to the inbox of BACKUP_CONF, so that a restore can
 * store their copies. That is decided once for each configuration. */
bool backup_takes_copies(const struct conf *conf) MUST_CHECK;

#endif
