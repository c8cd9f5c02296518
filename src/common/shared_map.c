#include "common/shared_map.h"

#include "common/runtime_dir.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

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
    void *memory = MAP_FAILED;
    int fd;

    if (!runtime_dir_make(directory))
        return MAP_FAILED;
    snprintf(path, sizeof(path), "%s/%s-%zu", directory, name, size);
    fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0)
        return MAP_FAILED;
    if (allocate(fd, size))
        memory = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    close(fd);
    return memory;
}

void *shared_map(const char *name, size_t size)
{
    void *memory = map_file(name, size);

    if (memory == MAP_FAILED)
        memory = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    return memory == MAP_FAILED ? NULL : memory;
}
