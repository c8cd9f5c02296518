/* activity.h: the lines of tail and serve, on standard output. A line has one of two beginnings and
 * any number of details; the caller ends it. Times are in UTC and ISO 8601. Every text may be NULL,
 * and is cleaned, so that it cannot control the terminal. */
#ifndef HOOKONCE_ACTIVITY_H
#define HOOKONCE_ACTIVITY_H

void activity_event(const char *time, const char *result, const char *endpoint, const char *type,
                    const char *id);
/* For a rejected or failed request. reason is a status_word. */
void activity_error(const char *time, const char *endpoint, int http, const char *reason);
/* Prints nothing without a text. */
void activity_detail(const char *label, const char *text);

#endif
