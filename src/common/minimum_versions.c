/* Stops the build on a 32-bit system, or if a library is too old. The Makefile compiles this file
 * before all others, so that its messages are the only errors. */
#include <curl/curlver.h>
#include <json-c/json_c_version.h>
#include <libpq-fe.h>
#include <openssl/opensslv.h>

/* Times are kept in milliseconds, as long: with 32 bits hookonce purge would delete rows that must
 * stay. */
_Static_assert(sizeof(long) == 8, "hookonce needs a 64-bit system");

#if LIBCURL_VERSION_NUM < 0x074d00 /* CURLOPT_CAINFO_BLOB */
#error "libcurl 7.77 or later is required"
#define TOO_OLD
#endif

#if JSON_C_VERSION_NUM < 0x000f00
#error "json-c 0.15 or later is required"
#define TOO_OLD
#endif

#ifndef LIBPQ_HAS_PIPELINING
#error "libpq 14 or later is required"
#define TOO_OLD
#endif

#if OPENSSL_VERSION_NUMBER < 0x30000000
#error "OpenSSL 3.0 or later is required"
#define TOO_OLD
#endif

#ifdef TOO_OLD
#error "The server bundle includes the libraries: see src/doc/start/install.md"
#endif
