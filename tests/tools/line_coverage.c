/* Records which basic blocks of a program run, for make coverage. The compiler puts a call at the
 * start of each block, and the call sets the byte at its own offset in the file HITS, which
 * line_coverage.py has created. All processes of a program map that file before main. So nothing is
 * left to write at their end, and it does not matter how they end or which rights they give up. */
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

extern const char __executable_start[], etext[]; /* from the linker */

void __sanitizer_cov_trace_pc(void);

static char *hits;

/* A program that cannot record must not run, or its lines would be reported as never run. */
__attribute__((constructor(101), no_sanitize("coverage"))) static void map_hits(void)
{
    const size_t size = (uintptr_t)etext - (uintptr_t)__executable_start;
    const int fd = open(HITS, O_RDWR);
    char *map = fd < 0 ? MAP_FAILED : mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

    if (map == MAP_FAILED) {
        perror("this program runs only under make coverage: " HITS);
        _exit(125);
    }
    close(fd);
    hits = map;
}

/* Writes each byte only once, so that processes do not compete for cache lines. */
__attribute__((no_sanitize("coverage"))) void __sanitizer_cov_trace_pc(void)
{
    const size_t offset = (uintptr_t)__builtin_return_address(0) - (uintptr_t)__executable_start;

    if (hits != NULL && !hits[offset])
        hits[offset] = 1;
}
