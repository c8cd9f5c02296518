/* fd.h: file descriptors that their scope closes. */
#ifndef HOOKONCE_FD_H
#define HOOKONCE_FD_H

#include "common/compiler.h"
#include <errno.h>
#include <unistd.h>

/* Takes the place of "int" in the declaration of a local variable, which must have an initializer.
 * A descriptor that is not negative is closed on every way out of its block, and errno is kept.
 * Call close yourself if the descriptor holds a lock, or if the result of close matters. */
#define SCOPED_FD __attribute__((cleanup(fd_release))) int

/* GCC's analyzer assumes that the -1 of a failed socket call is closed here. */
#pragma GCC diagnostic push
#if __GNUC__ >= 13
#pragma GCC diagnostic ignored "-Wanalyzer-fd-double-close"
#endif
UNUSED static inline void fd_release(const int *fd)
{
    const int cause = errno;

    if (*fd >= 0)
        close(*fd);
    errno = cause;
}
#pragma GCC diagnostic pop

#endif
