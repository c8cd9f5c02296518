#include "common/random.h"

#include "common/clock.h"

#include <sys/random.h>
#include <unistd.h>

uint64_t random_bits(void)
{
    uint64_t bits;

    if (getrandom(&bits, sizeof(bits), GRND_NONBLOCK) != (ssize_t)sizeof(bits))
        bits = (uint64_t)getpid() << 40 ^ (uint64_t)clock_us();
    return bits;
}
