#include "fetch_cache.h"

#include "common/address.h"
#include "common/clock.h"
#include "common/digest.h"
#include "common/fd.h"
#include "common/log.h"
#include "common/pem.h"
#include "common/runtime_dir.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

enum { NAME_LEN = 32, PATH_LEN = 2 * RUNTIME_DIR_MAX, NAME_BYTES = 12, LOCK_POLL_MS = 10 };

/* Makes a file name from a kind of at most five letters and the key's digest. */
static bool name_file(const char *kind, const char *key, char name[NAME_LEN])
{
    unsigned char digest[DIGEST_MAX];
    int len = snprintf(name, NAME_LEN, "%.5s-", kind);

    if (digest_plain(DIGEST_SHA256, key, strlen(key), digest) != ST_OK)
        return false;
    for (int i = 0; i < NAME_BYTES; i++)
        snprintf(name + len + 2 * i, 3, "%02x", digest[i]);
    return true;
}

static bool runtime_path(const char *name, char path[PATH_LEN])
{
    char directory[RUNTIME_DIR_MAX];

    return runtime_dir_make(directory) && snprintf(path, PATH_LEN, "%s/%s", directory, name) > 0;
}

/* Opens a file in the user's private runtime directory. Returns -1 on failure. */
static int open_runtime_file(const char *name, int flags)
{
    char path[PATH_LEN];

    return runtime_path(name, path) ? open(path, flags | O_CLOEXEC | O_NOFOLLOW, 0600) : -1;
}

/* The cache. A file's modification time is its expiry. */

/* Texts that could not be written to their file, as on a full disk. */
static struct unsaved {
    char name[NAME_LEN];
    struct buf text;
    int64_t expires;
} unsaved[8];

/* Returns the entry with that name, or else the one that expires first. */
static struct unsaved *find_unsaved(const char *name)
{
    struct unsaved *oldest = unsaved;

    for (struct unsaved *u = unsaved; u < unsaved + ARRAY_LEN(unsaved); u++) {
        if (strcmp(u->name, name) == 0)
            return u;
        if (u->expires < oldest->expires)
            oldest = u;
    }
    return oldest;
}

static void read_file(const char *name, struct buf *text, int64_t *expires)
{
    SCOPED_FD fd = open_runtime_file(name, O_RDONLY);
    struct stat st;
    char *to;

    if (fd < 0)
        return;
    to = fstat(fd, &st) == 0 ? buf_space(text, (size_t)st.st_size) : NULL;
    if (to != NULL && read(fd, to, (size_t)st.st_size) == st.st_size) {
        buf_grew(text, (size_t)st.st_size);
        *expires = st.st_mtime;
    }
}

bool fetch_cache_load(const char *kind, const char *key, struct buf *text, int64_t *expires)
{
    const struct unsaved *u;
    char name[NAME_LEN];

    buf_reset(text, FETCH_MAX);
    *expires = 0;
    if (!name_file(kind, key, name))
        return false;
    u = find_unsaved(name);
    if (strcmp(u->name, name) == 0) {
        buf_text(text, u->text.data);
        *expires = u->expires;
    } else {
        read_file(name, text, expires);
    }
    return text->len > 0 && strlen(text->data) == text->len;
}

static bool write_file(const char *name, const char *text, int64_t expires)
{
    const struct timespec times[] = {{.tv_nsec = UTIME_NOW}, {.tv_sec = (time_t)expires}};
    char path[PATH_LEN], temporary[PATH_LEN];
    int fd =
        runtime_path(name, path) && runtime_path("new-XXXXXX", temporary) ? mkstemp(temporary) : -1;
    bool written;

    if (fd < 0)
        return false;
    written = write(fd, text, strlen(text)) == (ssize_t)strlen(text) && futimens(fd, times) == 0;
    written = close(fd) == 0 && written && rename(temporary, path) == 0;
    if (!written)
        unlink(temporary);
    return written;
}

void fetch_cache_save(const char *kind, const char *key, const char *text, int64_t expires)
{
    char name[NAME_LEN];
    struct unsaved *u;
    bool written;

    if (!name_file(kind, key, name))
        return;
    written = write_file(name, text, expires);
    u = find_unsaved(name);
    if (written && strcmp(u->name, name) != 0)
        return;
    buf_release(&u->text);
    memset(u, 0, sizeof(*u));
    u->text = BUF(FETCH_MAX);
    if (!written)
        buf_text(&u->text, text);
    if (u->text.len > 0) {
        memcpy(u->name, name, sizeof(name));
        u->expires = expires;
    }
}

int fetch_lock(const char *source, int wait_ms)
{
    int64_t until = clock_ms() + wait_ms;
    char name[NAME_LEN];
    int fd = name_file("lock", source, name) ? open_runtime_file(name, O_RDWR | O_CREAT) : -1;

    while (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0) {
        if (errno != EWOULDBLOCK || clock_left(until) <= 0) {
            close(fd);
            return -1;
        }
        poll(NULL, 0, LOCK_POLL_MS);
    }
    return fd;
}

/* The quotas. Junk requests must not use up the one that the provider's own requests need. */

enum { SLOTS = 256, IPV4_LEN = 4, IPV6_NETWORK_LEN = 8 };

struct quota {
    uint64_t owner;
    int64_t since; /* clock_wall */
    int64_t used;
};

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
    return address_is_public(client) ? IPV4_LEN : 0;
}

static uint64_t owner_of_bytes(const void *bytes, size_t len)
{
    unsigned char digest[DIGEST_MAX];
    uint64_t owner = 0;

    if (digest_plain(DIGEST_SHA256, bytes, len, digest) == ST_OK)
        memcpy(&owner, digest, sizeof(owner));
    return owner;
}

uint64_t fetch_owner(const char *text)
{
    return owner_of_bytes(text, strlen(text));
}

uint64_t fetch_client_owner(const char *client)
{
    struct in6_addr address = {0};
    size_t len = client == NULL ? 0 : public_address(client, &address);

    return len == 0 ? 0 : owner_of_bytes(&address, len);
}

/* The shared file is not locked: a lost update, like a collision of slots, only allows another
 * fetch. */
bool fetch_quota_take(uint64_t owner, int limit, int period_seconds)
{
    static struct quota slots[SLOTS];
    struct quota *quota = &slots[owner % SLOTS], shared;
    off_t offset = (off_t)(owner % SLOTS * sizeof(shared));
    SCOPED_FD fd = open_runtime_file("cert-quotas", O_RDWR | O_CREAT);
    int64_t now = clock_wall();

    if (fd >= 0 && pread(fd, &shared, sizeof(shared), offset) == (ssize_t)sizeof(shared))
        *quota = shared;
    if (quota->owner != owner || quota->since > now || quota->since <= now - period_seconds)
        *quota = (struct quota){.owner = owner, .since = now};
    quota->used++;
    if (fd >= 0 && pwrite(fd, quota, sizeof(*quota), offset) < 0)
        log_say("cannot share the count of fetches: %s", strerror(errno));
    return quota->used <= limit;
}

bool fetch_text(struct web_call call, struct web_response *response)
{
    SCOPED(web) *web = web_new();
    const char *problem;

    *response = (struct web_response){.error = "out of memory"};
    call.response_max = FETCH_MAX;
    if (web == NULL || web_call(web, &call, response) != ST_OK)
        return false;
    problem = pem_from_file(&response->body);
    if (response->body.starved)
        snprintf(response->error, sizeof(response->error), "out of memory");
    else if (response->code != 200)
        snprintf(response->error, sizeof(response->error), "HTTP %d", response->code);
    else if (!response->whole || response->body.len > FETCH_MAX)
        snprintf(response->error, sizeof(response->error), "the response is %s",
                 response->body.len < FETCH_MAX ? "incomplete" : "longer than 64K");
    else if (problem != NULL || response->body.len == 0 ||
             strlen(response->body.data) != response->body.len)
        snprintf(response->error, sizeof(response->error), "the response is not text");
    else
        return true;
    return false;
}
