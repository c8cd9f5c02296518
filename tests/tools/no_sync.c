/* A library for LD_PRELOAD with which a PostgreSQL server does not wait for the disk, although it
 * reports fsync = on. The tests kill servers, but never the machine. */
#include <unistd.h>

int fsync(int fd)
{
    (void)fd;
    return 0;
}

int fdatasync(int fd)
{
    return fsync(fd);
}
