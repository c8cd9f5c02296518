/* fetch_cache.h: what fetching certificates (certificate.c) and public keys (key_fetch.c) have in
 * common. Both happen before a request is verified, so anybody can cause them: the results are
 * cached, and the fetches have quotas. A CGI process lives for one request, so the processes of a
 * user share both through files (runtime_dir.h). Without those, each process has its own. */
#ifndef HOOKONCE_FETCH_CACHE_H
#define HOOKONCE_FETCH_CACHE_H

#include "common/buf.h"
#include "common/compiler.h"
#include "http/web.h"
#include <stdint.h>

#define FETCH_MAX 65536 /* bytes of a fetched text */

/* Initializes text, and reads into it what was saved for a kind, such as "cert", and a key. Returns
 * false if there is nothing. *expires: as it was saved; it may have passed. */
bool fetch_cache_load(const char *kind, const char *key, struct buf *text,
                      int64_t *expires) MUST_CHECK;
/* Saves a text, replacing the previous one atomically. expires: seconds since 1970. */
void fetch_cache_save(const char *kind, const char *key, const char *text, int64_t expires);

/* Waits at most wait_ms for other processes that fetch from the source. Returns a descriptor, which
 * the caller closes after its own fetch; -1 if there is no lock, and the caller may go on. */
int fetch_lock(const char *source, int wait_ms) MUST_CHECK;

/* Returns the owner of a quota that belongs to a text, such as a URL. */
uint64_t fetch_owner(const char *text) MUST_CHECK;
/* Returns the owner of a client's quota. client: REMOTE_ADDR, or NULL. 0: the address is not
 * public, but a proxy's, behind which the provider cannot be told from junk. */
uint64_t fetch_client_owner(const char *client) MUST_CHECK;
/* Counts a fetch, and returns whether the owner has made at most limit in this period. */
bool fetch_quota_take(uint64_t owner, int limit, int period_seconds) MUST_CHECK;

/* Sends a request, and reads at most FETCH_MAX bytes. Returns whether the response is a whole text
 * with status 200; if not, its error says why. The caller releases its body. */
bool fetch_text(struct web_call call, struct web_response *response) MUST_CHECK;

#endif
