/* spool_peek.h: describes a spool file without replaying it. */
#ifndef HOOKONCE_SPOOL_PEEK_H
#define HOOKONCE_SPOOL_PEEK_H

#include "common/buf.h"

/* Copies the endpoint's name and returns the number of events; "" and 0 for an unreadable file. */
int spool_peek(const struct buf *content, char *endpoint, size_t size);

#endif
