#include "certificate_file.h"

#include "common/digest.h"
#include "common/runtime_dir.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { PEM_MAX = 65536 };

int certificate_open(const char *name, int flags)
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

bool certificate_load(const char *url, struct buf *pem)
{
    char name[32], *to = buf_space(pem, PEM_MAX);
    int fd = to != NULL && name_file(url, name) ? certificate_open(name, O_RDONLY) : -1;
    ssize_t got = fd < 0 ? -1 : read(fd, to, PEM_MAX);

    if (fd >= 0)
        close(fd);
    if (got > 0)
        buf_grew(pem, (size_t)got);
    return got > 0 && memchr(pem->data, '\0', pem->len) == NULL;
}

void certificate_keep(const char *url, const struct buf *pem)
{
    char name[32];
    int fd = name_file(url, name) ? certificate_open(name, O_WRONLY | O_CREAT | O_TRUNC) : -1;

    if (fd < 0)
        return;
    if (write(fd, pem->data, pem->len) != (ssize_t)pem->len)
        (void)!ftruncate(fd, 0); /* a full disk: the next process fetches again */
    close(fd);
}
