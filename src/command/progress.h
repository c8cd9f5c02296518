/* progress.h: shows the progress of long work on standard error. Updates one line on a terminal,
 * and otherwise prints a line now and then. Silent for short runs. */
#ifndef HOOKONCE_COMMAND_PROGRESS_H
#define HOOKONCE_COMMAND_PROGRESS_H

#include <stdint.h>

/* For search_index_complete and backfill_apply. A percent of 100 clears the line. */
void progress_of_index(int percent, int64_t elapsed_ms);
void progress_of_backfill(int percent, int64_t elapsed_ms);

#endif
