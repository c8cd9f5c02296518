/* status_check.h: the output line of hookonce status --check, as monitoring plugins write it. */
#ifndef HOOKONCE_STATUS_CHECK_H
#define HOOKONCE_STATUS_CHECK_H

#include "admin/health.h"

/* Both return ST_OK or one of ST_CHECK_*. */
enum status status_check_state(const struct health *health);
enum status status_check_print(const struct health *health);

#endif
