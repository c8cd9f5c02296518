/* service.h: the host's services, under systemd or else Debian's init scripts. With neither, or
 * without the privilege to ask, every state is unknown and every test is false. */
#ifndef HOOKONCE_SETUP_SERVICE_H
#define HOOKONCE_SETUP_SERVICE_H

#include "common/buf.h"
#include "common/compiler.h"
#include <stdbool.h>

/* The clusters that Debian's postgresql.service starts, or on Red Hat that unit itself. */
#define SERVICE_CLUSTERS    "postgresql[@.]*"
#define SERVICE_COMMAND_MAX 256

/* Each also enables the service at boot. A reload starts a service that does not run. */
enum service_action { SERVICE_ENABLE, SERVICE_START, SERVICE_RELOAD };

bool service_has_systemd(void) MUST_CHECK;
/* Returns whether systemd does not run, and the host has Debian's tools for init scripts. */
bool service_has_scripts(void) MUST_CHECK;

/* Returns the service that stands for all of hookonce's resident processes. */
const char *service_of_hookonce(void) MUST_CHECK;

/* Under systemd, name may be a pattern, of which one match suffices. */
bool service_is_running(const char *name) MUST_CHECK;
bool service_is_stopped(const char *name) MUST_CHECK;
/* Only systemd knows this state. */
bool service_has_failed(const char *unit) MUST_CHECK;
bool service_is_installed(const char *name) MUST_CHECK;
/* Returns whether the service is installed, but does not start at boot. */
bool service_is_disabled(const char *name) MUST_CHECK;

/* Writes the shell command for an action, and returns it. sudo: for the user to type. */
const char *service_command(enum service_action action, const char *name, bool sudo,
                            char command[SERVICE_COMMAND_MAX]);

/* Enables and starts the service, and waits for it. */
bool service_start(const char *name) MUST_CHECK;

/* Runs a shell command, which must contain no user input, and returns whether it succeeded. output
 * gets its standard output and error; the caller releases it. */
bool service_shell(const char *command, struct buf *output) MUST_CHECK;

#endif
