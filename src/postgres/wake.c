#include "postgres/wake.h"

#include <sys/socket.h>

enum { TAKE_MAX = 64 /* a flood must not keep the caller reading */ };

bool wake_take(int fd)
{
    char byte;
    int taken = 0;

    while (fd >= 0 && taken < TAKE_MAX && recv(fd, &byte, 1, MSG_DONTWAIT) >= 0)
        taken++;
    return taken > 0;
}
