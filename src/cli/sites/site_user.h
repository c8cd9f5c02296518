/* site_user.h: decides as whom a site runs, and makes the process that user. */
#ifndef HOOKONCE_SITE_USER_H
#define HOOKONCE_SITE_USER_H

#include "common/compiler.h"
#include "common/status.h"

/* path is absolute. After ST_OK, nobody who can change the file or where its path leads has fewer
 * privileges than this process, so the path can be opened without a race. Failures are reported on
 * stderr, and the process must then exit. */
enum status site_user_become(const char *path) MUST_CHECK;

#endif
