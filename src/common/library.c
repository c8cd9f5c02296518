#include "common/library.h"

#include <dlfcn.h>
#include <string.h>

bool library_load(struct library *library, const char *file,
                  const struct library_function *functions, size_t count, void *into)
{
    void *handle, *found;

    if (library->handle != NULL)
        return true;
    handle = dlopen(file, RTLD_LAZY | RTLD_LOCAL);
    if (handle == NULL) {
        library->why = dlerror();
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        found = dlsym(handle, functions[i].name);
        if (found == NULL) {
            library->why = "the installed version is too old";
            dlclose(handle);
            return false;
        }
        memcpy((char *)into + functions[i].where, &found, sizeof(found));
    }
    library->handle = handle;
    return true;
}
