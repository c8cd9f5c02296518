/* site_list.h: keeps a list of sites equal to the *.conf entries of a directory. Opens no entry and
 * follows no link, so that no site can block the caller. */
#ifndef HOOKONCE_SITE_LIST_H
#define HOOKONCE_SITE_LIST_H

#include "cli/sites.h"
#include <sys/stat.h>

#define SITE_LINES_REMEMBERED 16

/* The scheduler's state of one site. Times are from clock_ms. */
struct site_schedule {
    int64_t due;       /* of the next turn */
    int64_t worked_at; /* 0: never */
    int failures;      /* consecutive turns */
    bool running;
    bool removed;      /* from the directory: dropped when no turn runs */
    bool changed;      /* the entry is new or differs since the last turn began */
    int wake_fd;       /* see site_wake.h; -1: none */
    bool woken;        /* a wake-up has arrived since the last turn ended */
    int wake_pause_ms; /* after a turn, until a wake-up may start the next */
    int64_t ended_at;  /* of the last turn */
    ino_t inode;
    struct timespec ctime;
    /* Hashes of lines that are not logged again. */
    uint64_t logged[SITE_LINES_REMEMBERED];
    unsigned logged_count;
    int64_t logged_until;
};

/* Returns false, with errno, if the list may be incomplete or outdated. */
bool site_list_scan(struct site_list *list, const char *directory) MUST_CHECK;

#endif
