/* loopback.h: decides whether a host is this machine, without a DNS lookup. */
#ifndef HOOKONCE_LOOPBACK_H
#define HOOKONCE_LOOPBACK_H

#include "common/compiler.h"
#include <stdbool.h>

/* host is written as in a URL: a name, an IPv4 address in any notation, or an IPv6 address in
 * brackets. */
bool loopback_is_host(const char *host) MUST_CHECK;

#endif
