/* The functions that hookonce and its libraries use and that glibc 2.17 lacks. Hosts with that
 * C library have Linux 3.10, which may lack the system calls too. */
#define _GNU_SOURCE /* memfd_create, mkostemp */

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <unistd.h>

ssize_t getrandom(void *bytes, size_t len, unsigned flags)
{
    ssize_t got = syscall(SYS_getrandom, bytes, len, flags);
    int fd;

    if (got >= 0 || errno != ENOSYS)
        return got;
    fd = open("/dev/urandom", O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return -1;
    got = read(fd, bytes, len);
    close(fd);
    return got;
}

int getentropy(void *bytes, size_t len)
{
    return getrandom(bytes, len, 0) == (ssize_t)len ? 0 : -1;
}

/* Without the system call, returns a private temporary file that has no name. */
int memfd_create(const char *name, unsigned flags)
{
    static const char *const directories[] = {"/dev/shm", "/tmp", NULL};
    int fd = (int)syscall(SYS_memfd_create, name, flags);
    char path[64];

    if (fd >= 0 || errno != ENOSYS)
        return fd;
    for (int i = 0; fd < 0 && directories[i] != NULL; i++) {
        snprintf(path, sizeof(path), "%s/hookonce-XXXXXX", directories[i]);
        fd = mkostemp(path, (flags & MFD_CLOEXEC) != 0 ? O_CLOEXEC : 0);
    }
    if (fd >= 0)
        unlink(path);
    return fd;
}

/* What explicit_bzero becomes with _FORTIFY_SOURCE. */
void __explicit_bzero_chk(void *bytes, size_t len, size_t room)
{
    if (len > room)
        abort();
    memset(bytes, 0, len);
    __asm__ volatile("" : : "r"(bytes) : "memory");
}

/* The linker would choose the glob of glibc 2.27, which differs only with GLOB_ALTDIRFUNC. Hidden,
 * so that the call below cannot resolve to this function itself. */
__typeof__(glob) first_glob;
#ifdef __x86_64__
__asm__(".symver first_glob, glob@GLIBC_2.2.5");
#else
__asm__(".symver first_glob, glob@GLIBC_2.17");
#endif

__attribute__((visibility("hidden"))) int glob(const char *pattern, int flags,
                                               int (*on_error)(const char *, int), glob_t *found)
{
    return first_glob(pattern, flags, on_error, found);
}
