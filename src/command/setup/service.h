/* service.h: the host's services, as systemd reports them. Without systemd, or without the
 * privilege to ask it, every state is unknown and every test is false. */
#ifndef HOOKONCE_SETUP_SERVICE_H
#define HOOKONCE_SETUP_SERVICE_H

#include "common/buf.h"
#include "common/compiler.h"
#include <stdbool.h>

/* The clusters that Debian's postgresql.service starts. */
#define SERVICE_CLUSTERS "postgresql@*"

bool service_has_systemd(void) MUST_CHECK;

/* unit may be a pattern, of which one match suffices. */
bool service_is_running(const char *unit) MUST_CHECK;
bool service_is_stopped(const char *unit) MUST_CHECK;
/* Returns whether the unit is installed, but does not start at boot. */
bool service_is_disabled(const char *unit) MUST_CHECK;

/* Enables and starts the unit, and waits for it. */
bool service_enable(const char *unit) MUST_CHECK;

/* Runs a shell command, which must contain no user input, and returns whether it succeeded. It
 * needs no systemd. output gets its standard output and error; the caller releases it. */
bool service_shell(const char *command, struct buf *output) MUST_CHECK;

#endif
