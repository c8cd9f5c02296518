#include "pq.h"

#include "common/library.h"

#include <string.h>

#ifdef HOOKONCE_BUNDLED
const struct pq *pq_load(const char **why)
{
#define PQ_ADDRESS(name) name,
    static const struct pq pq = {PQ_FUNCTIONS(PQ_ADDRESS)};

    (void)why;
    return &pq;
}
#else
static const struct library_function functions[] = {
#define PQ_ROW(name) {#name, offsetof(struct pq, name)},
    PQ_FUNCTIONS(PQ_ROW)
#undef PQ_ROW
};

const struct pq *pq_load(const char **why)
{
    static struct library library;
    static struct pq pq;

    if (library_load(&library, "libpq.so.5", functions, ARRAY_LEN(functions), &pq))
        return &pq;
    *why = library.why;
    return NULL;
}
#endif

const char *pq_option(const PQconninfoOption *options, const char *keyword)
{
    for (; options != NULL && options->keyword != NULL; options++) {
        if (strcmp(options->keyword, keyword) == 0)
            return options->val;
    }
    return NULL;
}
