/* site_wake.h: starts a site's turn early after a wake-up (wake.h). The parent cannot read a site's
 * configuration, so it only keeps a socket for each site. A turn inherits the socket, makes it
 * listen and takes the wake-ups; between turns the parent watches it. */
#ifndef HOOKONCE_SITE_WAKE_H
#define HOOKONCE_SITE_WAKE_H

#include "cli/sites.h"

struct site_wake {
    int set;    /* readable when site_wake_collect has work; -1: no site is woken */
    int fd_end; /* descriptors from this number on are left to the turns */
};

/* Raises the process's limit of open files. reserved: descriptors that sockets must leave free. */
struct site_wake site_wake_init(int reserved) MUST_CHECK;
void site_wake_release(struct site_wake *wake);
/* In a child: restores the limit of open files. */
void site_wake_restore_limit(void);

/* Returns the socket for the site's next turn; -1: the site is only polled. */
int site_wake_socket(const struct site_wake *wake, struct site_entry *site);
/* Watches a site whose turn has ended. idle_ms is the longest time that a wake-up is put off. */
void site_wake_watch(const struct site_wake *wake, struct site_entry *site, int idle_ms);
/* Brings forward the next turns of the sites that were woken. Never blocks. */
void site_wake_collect(const struct site_wake *wake, const struct site_list *list);

#endif
