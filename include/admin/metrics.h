/* metrics.h: the figures of hookonce status in Prometheus' text format, for the command's textfile
 * and for /metrics. Every query has a time limit. */
#ifndef HOOKONCE_METRICS_H
#define HOOKONCE_METRICS_H

#include "admin/health.h"

#define METRICS_TYPE "text/plain; version=0.0.4; charset=utf-8" /* Content-Type of the response */

/* Appends all metrics. After a failure of health, db is unused and may be NULL: only the verdict,
 * the findings, the local spool and the version of a schema that is too old are known. If one of
 * its own queries fails, the output is still valid, and reports that failure as its verdict. */
enum status metrics_add(struct db *db, const struct health *health, struct buf *out);
/* Appends name="value", escaped, after a brace or a comma. */
void metrics_add_label(struct buf *out, bool first, const char *name, const char *value);
/* Tells whether status --prometheus succeeds: the database, its schema version or the spool was
 * measured. */
bool metrics_have_figures(const struct health *health);

#endif
