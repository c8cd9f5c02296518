/* Stops the build if a library is too old. The Makefile compiles this file before all others, so
 * that its message is the only error. */
#include <curl/curlver.h>
#include <json-c/json_c_version.h>
#include <libpq-fe.h>
#include <openssl/opensslv.h>

#if LIBCURL_VERSION_NUM < 0x074d00 /* CURLOPT_CAINFO_BLOB */
#error                                                                                             \
    "libcurl 7.77 or later is required. The archive includes it: see src/doc/start/shared-hosting.md"
#endif

#if JSON_C_VERSION_NUM < 0x000f00
#error                                                                                             \
    "json-c 0.15 or later is required. The archive includes it: see src/doc/start/shared-hosting.md"
#endif

#ifndef LIBPQ_HAS_PIPELINING
#error "libpq 14 or later is required. The archive includes it: see src/doc/start/shared-hosting.md"
#endif

#if OPENSSL_VERSION_NUMBER < 0x30000000
#error                                                                                             \
    "OpenSSL 3.0 or later is required. The archive includes it: see src/doc/start/shared-hosting.md"
#endif
