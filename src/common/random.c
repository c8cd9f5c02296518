#include "common/random.h"

#include <sys/random.h>
#include <time.h>
#include <unistd.h>

uint64_t random_bits(void)
{
    struct timespec now;
    uint64_t bits;

    if (getrandom(&bits, sizeof(bits), GRND_NONBLOCK) == (ssize_t)sizeof(bits))
        return bits;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)getpid() << 40 ^ (uint64_t)now.tv_sec << 30 ^ (uint64_t)now.tv_nsec;
}
