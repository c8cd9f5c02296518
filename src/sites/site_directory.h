/* site_directory.h: restricts a responder to the sites in the directory that its environment names
 * as HOOKONCE_SITES. All sites of a pool run with the pool's privileges, so their files must be
 * under the control of root or of the pool's user. */
#ifndef HOOKONCE_SITE_DIRECTORY_H
#define HOOKONCE_SITE_DIRECTORY_H

#include "conf/conf.h"

/* Returns ST_OK if the configuration may be read, as any may without HOOKONCE_SITES. ST_PATH: there
 * is no such site. ST_CONF: it must not be served. error says why. */
enum status site_directory_admit(const char *path, char error[CONF_ERROR_MAX]) MUST_CHECK;

#endif
