/* report.h: logs and counts the response to a request. */
#ifndef HOOKONCE_REPORT_H
#define HOOKONCE_REPORT_H

#include "inbox/delivery.h"
#include "stats/response_counts.h"

/* Writes the request's log line. Rejections beyond a few a second are only counted, and a later
 * line has the number. */
void delivery_log(const struct delivery *d, enum status status);

/* Counts the response, and after a 5xx remembers the verified events. */
void delivery_count(const struct delivery *d, enum status status, struct response_counts *counts);

#endif
