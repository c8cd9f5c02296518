/* library.h: loads a shared library when it is first needed. libpq and libcurl bring dozens of
 * other libraries: linking them at start would be most of the cost of a plain CGI run, or of a
 * status check from cron. The programs of make dist are linked with both instead
 * (HOOKONCE_BUNDLED). A loaded library stays for the process's life. */
#ifndef HOOKONCE_LIBRARY_H
#define HOOKONCE_LIBRARY_H

#include "common/compiler.h"
#include <stdbool.h>
#include <stddef.h>

struct library {
    void *handle;    /* NULL: not loaded yet */
    const char *why; /* the cause, when loading failed */
};

/* A function's name, and the offset of its pointer in the caller's struct. */
struct library_function {
    const char *name;
    size_t where;
};

/* Loads file, and writes the functions' addresses into the struct of pointers at into. Only the
 * first success writes: keep the struct. */
bool library_load(struct library *library, const char *file,
                  const struct library_function *functions, size_t count, void *into) MUST_CHECK;

#endif
