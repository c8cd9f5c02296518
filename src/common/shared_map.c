#include "common/shared_map.h"

#include "common/fd.h"
#include "common/runtime_dir.h"

#include <fcntl.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

enum { MAPS_MAX = 8 };

/* The mapped files, for on_bus_error. */
static volatile struct {
    void *memory;
    size_t size;
} maps[MAPS_MAX];
static volatile sig_atomic_t map_count;

/* at: the memory to replace; NULL: anywhere. */
static void *map_private(void *at, size_t size)
{
    const int fixed = at != NULL ? MAP_FIXED : 0;

    return mmap(at, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | fixed, -1, 0);
}

/* A copy-on-write file system such as btrfs needs new space even for a page that is allocated, and
 * raises SIGBUS if it is full. The write is then repeated in memory for this process alone. Any
 * other SIGBUS ends the process. */
static void on_bus_error(int number, siginfo_t *info, void *context UNUSED)
{
    for (int i = 0; i < map_count && info->si_code == BUS_ADRERR; i++) {
        if ((uintptr_t)info->si_addr - (uintptr_t)maps[i].memory < maps[i].size &&
            map_private(maps[i].memory, maps[i].size) != MAP_FAILED)
            return;
    }
    signal(number, SIG_DFL);
    raise(number);
}

static void catch_bus_errors(void *memory, size_t size)
{
    const struct sigaction action = {.sa_sigaction = on_bus_error, .sa_flags = SA_SIGINFO};
    sigset_t bus;

    maps[map_count].memory = memory;
    maps[map_count].size = size;
    map_count++;
    sigaction(SIGBUS, &action, NULL);
    sigemptyset(&bus);
    sigaddset(&bus, SIGBUS);
    sigprocmask(SIG_UNBLOCK, &bus, NULL); /* a parent may have blocked it */
}

/* Writing to a hole on a full disk would raise SIGBUS, and exceeding ulimit -f SIGXFSZ. */
static bool allocate(int fd, size_t size)
{
    struct rlimit limit;
    struct stat st;

    if (fstat(fd, &st) == 0 && (size_t)st.st_size >= size)
        return true;
    return getrlimit(RLIMIT_FSIZE, &limit) == 0 && limit.rlim_cur >= size &&
           posix_fallocate(fd, 0, (off_t)size) == 0;
}

/* The size is part of the name, so that releases with different layouts can run side by side. */
static void *map_file(const char *name, size_t size)
{
    char directory[RUNTIME_DIR_MAX], path[2 * RUNTIME_DIR_MAX];
    SCOPED_FD fd = -1;
    void *memory;

    if (map_count == MAPS_MAX || !runtime_dir_make(directory))
        return MAP_FAILED;
    snprintf(path, sizeof(path), "%s/%s-%zu", directory, name, size);
    fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0 || !allocate(fd, size))
        return MAP_FAILED;
    memory = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (memory != MAP_FAILED)
        catch_bus_errors(memory, size);
    return memory;
}

void *shared_map(const char *name, size_t size)
{
    void *memory = map_file(name, size);

    if (memory == MAP_FAILED)
        memory = map_private(NULL, size);
    return memory == MAP_FAILED ? NULL : memory;
}
