/* health_report.h: what the commands status, causes and page share. They report a broken
 * configuration or database as a finding instead of stopping, so they open both themselves. */
#ifndef HOOKONCE_CLI_HEALTH_REPORT_H
#define HOOKONCE_CLI_HEALTH_REPORT_H

#include "admin/health.h"
#include "cli/cmd.h"

#define HEALTH_REPORT_MAX (16 << 20) /* bytes of output */

/* Opens c->conf and c->db, loads health, calls render even after a failure, and releases all three.
 * health must be initialised. Failures are reported on stderr. Returns render's status. */
enum status health_report(struct command *c, struct health *health, int seconds,
                          enum status (*render)(struct command *c, const struct health *health));

/* Writes out to stdout and releases it. Returns status, unless out is incomplete. */
enum status health_report_write(struct buf *out, enum status status);

/* Prints up to FINDINGS_SHOWN findings with their remedies. subject NULL: all. Returns the number
 * that match. */
int health_report_findings(const struct health *health, const char *subject);

#endif
