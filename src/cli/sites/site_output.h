/* site_output.h: collects the output of a site's process. The output is read directly into memory
 * that child processes do not inherit (MADV_DONTFORK), so that no site's process holds another
 * site's data. */
#ifndef HOOKONCE_SITE_OUTPUT_H
#define HOOKONCE_SITE_OUTPUT_H

#include "cli/sites.h"

/* Returns NULL without memory. */
struct site_output *site_output_new(void) MUST_CHECK;
/* Releases the memory that is unused; nothing more may be read. */
void site_output_trim(struct site_output *output);
/* NULL is legal. */
void site_output_free(struct site_output *output);
/* Returns whether stdout was too large to keep. */
bool site_output_truncated(const struct site_output *output);

/* Read from a pipe that does not block, and return as read does. Lines of stderr are logged. */
long site_read_stdout(struct site_entry *site, int fd);
long site_read_stderr(struct site_entry *site, int fd);

/* Logs a line under the site's name, unless it repeats a recent one. The last line of LOG_ERR in a
 * turn becomes site_error. */
void site_log(struct site_entry *site, int level, const char *text);

#endif
