#include "provider/certificate.h"

#include "common/chain.h"
#include "common/clock.h"
#include "common/digest.h"
#include "common/log.h"
#include "common/runtime_dir.h"
#include "http/web.h"
#include "place.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* The file cache. A CGI process lives for one request, so certificates are also kept in files. A
 * certificate from a file is validated again: the file only saves a request to the provider. */

enum { PEM_MAX = 65536 };

/* Opens a file in the user's private runtime directory. Returns -1 on failure. */
static int open_runtime_file(const char *name, int flags)
{
    char path[RUNTIME_DIR_MAX];
    size_t len;

    if (!runtime_dir_make(path))
        return -1;
    len = strlen(path);
    snprintf(path + len, sizeof(path) - len, "/%s", name);
    return open(path, flags | O_CLOEXEC | O_NOFOLLOW, 0600);
}

/* Makes a file name of 21 bytes from the URL's digest. */
static bool name_file(const char *url, char name[32])
{
    unsigned char digest[DIGEST_MAX];

    if (digest_plain(DIGEST_SHA256, url, strlen(url), digest) != ST_OK)
        return false;
    snprintf(name, 32, "cert-");
    for (int i = 0; i < 8; i++)
        snprintf(name + 5 + 2 * i, 3, "%02x", digest[i]);
    return true;
}

/* Appends the PEM text that was saved for a URL. Returns false if there is none. */
static bool load_from_file(const char *url, struct buf *pem)
{
    char name[32], *to = buf_space(pem, PEM_MAX);
    int fd = to != NULL && name_file(url, name) ? open_runtime_file(name, O_RDONLY) : -1;
    ssize_t got = fd < 0 ? -1 : read(fd, to, PEM_MAX);

    if (fd >= 0)
        close(fd);
    if (got > 0)
        buf_grew(pem, (size_t)got);
    return got > 0 && memchr(pem->data, '\0', pem->len) == NULL;
}

static void save_to_file(const char *url, const struct buf *pem)
{
    char name[32];
    int fd = name_file(url, name) ? open_runtime_file(name, O_WRONLY | O_CREAT | O_TRUNC) : -1;

    if (fd < 0)
        return;
    if (write(fd, pem->data, pem->len) != (ssize_t)pem->len)
        (void)!ftruncate(fd, 0); /* a full disk: the next process fetches again */
    close(fd);
}

/* The rate limit. A certificate is fetched before the request is verified, so anybody can cause
 * fetches. Junk requests must not use up the quota that the provider's own requests need. The
 * processes of a user share the counters through a file; without it, each counts alone. */

enum { FETCHES = 6, PERIOD_SECONDS = 60, SLOTS = 256, IPV4_LEN = 4, IPV6_NETWORK_LEN = 8 };

struct quota {
    uint64_t owner;
    int64_t since; /* clock_wall */
    int64_t used;
};

static bool is_private_ipv4(const unsigned char *a)
{
    return a[0] == 0 || a[0] == 10 || a[0] == 127 || (a[0] == 100 && (a[1] & 0xc0) == 64) ||
           (a[0] == 169 && a[1] == 254) || (a[0] == 172 && (a[1] & 0xf0) == 16) ||
           (a[0] == 192 && a[1] == 168);
}

/* Parses a client's IP address. Returns how many leading bytes of *address identify the client, 0
 * if the address is not public. */
static size_t public_address(const char *client, struct in6_addr *address)
{
    unsigned char *bytes = address->s6_addr;

    if (inet_pton(AF_INET6, client, address) == 1) {
        if (!IN6_IS_ADDR_V4MAPPED(address))
            return (bytes[0] & 0xe0) == 0x20 ? IPV6_NETWORK_LEN : 0;
        memmove(bytes, bytes + sizeof(*address) - IPV4_LEN, IPV4_LEN);
    } else if (inet_pton(AF_INET, client, bytes) != 1) {
        return 0;
    }
    return is_private_ipv4(bytes) ? 0 : IPV4_LEN;
}

/* Chooses the quota that a fetch counts against. A public client address has its own. Any other
 * address is a proxy's, behind which the provider cannot be told from junk. There, each plausible
 * URL has a quota, and all other URLs share one. */
static uint64_t owner_of(const char *client, const char *url, bool plausible)
{
    struct in6_addr address = {0};
    size_t len = client == NULL ? 0 : public_address(client, &address);
    unsigned char digest[DIGEST_MAX];
    uint64_t owner = 0;
    enum status status =
        len > 0 ? digest_plain(DIGEST_SHA256, &address, len, digest)
                : digest_plain(DIGEST_SHA256, url, plausible ? strlen(url) : 0, digest);

    if (status == ST_OK)
        memcpy(&owner, digest, sizeof(owner));
    return owner;
}

/* Counts a fetch, and returns whether it is allowed. client: REMOTE_ADDR, or NULL. plausible: the
 * URL's file is named like the provider's certificates. The shared file is not locked: a lost
 * update, like a collision of slots, only allows another fetch. */
static bool quota_take(const char *client, const char *url, bool plausible)
{
    static struct quota slots[SLOTS];
    uint64_t owner = owner_of(client, url, plausible);
    struct quota *quota = &slots[owner % SLOTS], shared;
    off_t offset = (off_t)(owner % SLOTS * sizeof(shared));
    int fd = open_runtime_file("cert-quotas", O_RDWR | O_CREAT);
    int64_t now = clock_wall();

    if (fd >= 0 && pread(fd, &shared, sizeof(shared), offset) == (ssize_t)sizeof(shared))
        *quota = shared;
    if (quota->owner != owner || quota->since > now || quota->since <= now - PERIOD_SECONDS)
        *quota = (struct quota){.owner = owner, .since = now};
    quota->used++;
    if (fd >= 0) {
        (void)!pwrite(fd, quota, sizeof(*quota), offset);
        close(fd);
    }
    return quota->used <= FETCHES;
}

/* Fetching and validation, with a cache in memory. */

enum { CACHE_SIZE = 4, CACHE_MS = 3600000, FETCH_MS = 3500, NAME_MAX_LEN = 100 };

/* Certificates that this process has verified. */
static struct cached {
    char url[SCHEME_PLACE_MAX];
    struct buf der;
    int64_t until; /* milliseconds (clock.h) */
} cache[CACHE_SIZE];

static bool cache_find(const char *url, struct buf *der)
{
    for (int i = 0; i < CACHE_SIZE; i++) {
        const struct cached *cached = &cache[i];

        if (strcmp(cached->url, url) == 0 && clock_left(cached->until) > 0) {
            buf_add(der, cached->der.data, cached->der.len);
            return !buf_failed(der);
        }
    }
    return false;
}

/* Caches a validated certificate for CACHE_MS, evicting the oldest. */
static void cache_add(const char *url, const struct buf *der)
{
    struct cached *oldest = &cache[0];

    for (int i = 1; i < CACHE_SIZE; i++) {
        if (cache[i].until < oldest->until)
            oldest = &cache[i];
    }
    buf_release(&oldest->der);
    buf_init(&oldest->der, der->len + 1);
    buf_add(&oldest->der, der->data, der->len);
    snprintf(oldest->url, sizeof(oldest->url), "%s", buf_failed(&oldest->der) ? "" : url);
    oldest->until = clock_ms() + CACHE_MS;
}

const char *certificate_url_path(const char *url, const char *host)
{
    size_t len = strlen(host);

    len -= host[len - 1] == '/';
    return strncmp(url, host, len) == 0 && url[len] == '/' ? url + len : NULL;
}

/* Returns the URL's file name, or NULL unless the host and the path are the provider's and the name
 * consists of safe characters. */
static const char *permitted_name(const struct scheme_certificate *c, const char *const *hosts,
                                  const char *url)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";
    const char *name = NULL;
    size_t len;

    for (; *hosts != NULL && name == NULL; hosts++)
        name = place_of(certificate_url_path(url, *hosts), c->path);
    len = name == NULL ? 0 : strspn(name, plain);
    return len > 0 && len <= NAME_MAX_LEN && strcmp(name + len, c->suffix) == 0 ? name : NULL;
}

static bool is_valid(const struct scheme_certificate *c, const struct buf *pem, struct buf *der)
{
    const char *why;

    if (c->names == NULL ? chain_current(pem->data, der, &why)
                         : chain_verify(pem->data, c->intermediates, c->names, der, &why))
        return true;
    log_say("the provider's signing certificate is invalid: %s", why);
    return false;
}

/* Fetches the certificate in PEM. On failure, logs the reason and returns false. */
static bool fetch_certificate(const struct http_request *request, const char *url, bool plausible,
                              struct buf *pem)
{
    const struct web_call call = {.url = url, .timeout_ms = FETCH_MS, .response_max = PEM_MAX};
    struct web_response response = {.error = "out of memory"};
    bool allowed = quota_take(http_param(request, "REMOTE_ADDR"), url, plausible);
    struct web *web = allowed ? web_new() : NULL;
    bool got = web != NULL && web_call(web, &call, &response) == ST_OK && response.code == 200 &&
               response.whole && response.body.len > 0 &&
               memchr(response.body.data, '\0', response.body.len) == NULL;

    if (got)
        buf_add(pem, response.body.data, response.body.len);
    else
        log_say("the provider's signing certificate could not be fetched: %s",
                !allowed             ? "too many certificate requests in one minute"
                : response.code != 0 ? "the provider has no certificate at that URL"
                                     : response.error);
    buf_release(&response.body);
    web_free(web);
    return got && !buf_failed(pem);
}

enum status certificate_get(const struct scheme_policy *policy, const char *const *hosts,
                            const struct http_request *request, const char *url, struct buf *der)
{
    const struct scheme_certificate *c = policy->scheme->certificate;
    const char *const given[] = {policy->api, NULL};
    const char *name = permitted_name(c, policy->api != NULL ? given : hosts, url);
    enum status status = ST_CERTIFICATE;
    struct buf pem;

    if (policy->certificate != NULL)
        return chain_read(policy->certificate, der) ? ST_OK : ST_CERTIFICATE;
    if (name == NULL)
        return ST_SIG_FORGED;
    if (cache_find(url, der))
        return ST_OK;
    buf_init(&pem, 2 * PEM_MAX);
    if (load_from_file(url, &pem) && is_valid(c, &pem, der))
        status = ST_OK;
    buf_release(&pem);
    buf_init(&pem, 2 * PEM_MAX);
    if (status != ST_OK &&
        fetch_certificate(request, url, place_of(name, c->usual_prefix) != NULL, &pem) &&
        is_valid(c, &pem, der)) {
        save_to_file(url, &pem);
        status = ST_OK;
    }
    if (status == ST_OK)
        cache_add(url, der);
    buf_release(&pem);
    return status;
}
