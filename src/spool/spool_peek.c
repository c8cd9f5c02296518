#include "spool/spool_peek.h"

#include "spool/spool_record.h"

#include <stdio.h>

int spool_peek(const struct buf *content, char *endpoint, size_t size)
{
    struct spool_record record;
    bool parsed = spool_record_parse(content, &record) == RECORD_OK;
    int events = parsed ? record.count : 0;

    snprintf(endpoint, size, "%s", parsed ? record.endpoint : "");
    spool_record_release(&record);
    return events;
}
