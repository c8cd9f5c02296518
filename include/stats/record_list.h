/* record_list.h: the growable array in which each collector of response_counts.h keeps its records.
 * All records of a list have one type, which contains no pointers, so that plain CGI can save the
 * list to a file. A zeroed struct is an empty list. */
#ifndef HOOKONCE_RECORD_LIST_H
#define HOOKONCE_RECORD_LIST_H

#include <stddef.h>

struct record_list {
    void *records; /* may move when a record is appended */
    int count, capacity;
};

/* Appends a copy of a record of size bytes. Without memory the record is dropped: statistics must
 * never make a request fail. */
void record_list_append(struct record_list *list, const void *record, size_t size);
/* Frees the records, and leaves the list empty. */
void record_list_release(struct record_list *list);

#endif
