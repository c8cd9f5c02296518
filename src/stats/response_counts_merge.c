#include "stats/response_counts.h"

#include <string.h>

void response_count_merge(struct response_count *of, const struct response_count *more)
{
    of->count += more->count;
    if (more->first < of->first)
        of->first = more->first;
    if (more->last < of->last)
        return;
    of->last = more->last;
    memcpy(of->reason, more->reason, sizeof(of->reason));
    if (more->error[0] != '\0')
        memcpy(of->error, more->error, sizeof(of->error));
}
