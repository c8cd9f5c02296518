#include "stats/record_list.h"

#include <stdlib.h>
#include <string.h>

void record_list_append(struct record_list *list, const void *record, size_t size)
{
    if (list->count == list->capacity) {
        int capacity = list->capacity * 2 + 1;
        void *grown = realloc(list->records, (size_t)capacity * size);

        if (grown == NULL)
            return;
        list->records = grown;
        list->capacity = capacity;
    }
    memcpy((char *)list->records + (size_t)list->count * size, record, size);
    list->count++;
}

void record_list_release(struct record_list *list)
{
    free(list->records);
    *list = (struct record_list){0};
}
