/* rescan.h: decides when a queue is scanned from its beginning. While any snapshot is open, as
 * during a dump, such a scan reads the index entries of all rows finished since. So other scans
 * start from a remembered position, and full scans, which find late commits, get a twentieth of the
 * time. Normally they are so fast that every poll is one. */
#ifndef HOOKONCE_RESCAN_H
#define HOOKONCE_RESCAN_H

#include <stdbool.h>
#include <stdint.h>

/* Zeroed, a full scan is due. */
struct rescan {
    int64_t next;    /* clock_ms */
    int64_t took_ms; /* the last full scan */
};

/* Returns whether a full scan is due. busy: partial scans still find work, so the full scan waits
 * one second longer.
 */
bool rescan_due(const struct rescan *r, bool busy);
/* Notes the end of a full scan that started at the clock_ms began. */
void rescan_done(struct rescan *r, int64_t began);

#endif
