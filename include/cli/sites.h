/* sites.h: runs a command for each site of a configuration directory. One run for one site is
 * called a turn. The calling process only lists the directory and schedules turns. Each turn is a
 * child process that switches to the site's user before it opens the site's file, and that talks to
 * the parent only through pipes and wake-ups. A child's output is kept in memory that later
 * children do not inherit. */
#ifndef HOOKONCE_CLI_SITES_H
#define HOOKONCE_CLI_SITES_H

#include "common/compiler.h"
#include "common/status.h"
#include <stdbool.h>
#include <stdint.h>

#define SITES_JOBS      4 /* sites served at once, by default */
#define SITES_SPARE     48
#define SITE_CONNECT_MS 10000 /* for a child's connection to its database */
#define SITE_START_MS   15000 /* for that and reading the configuration */
#define SITE_LINE_MAX   1024

enum site_phase {
    SITE_STARTING,  /* reading the configuration, or connecting */
    SITE_CONNECTED, /* must not be interrupted for another site */
    SITE_WORKING,   /* has claimed work; SIGTERM ends the turn */
    SITE_LINGERING, /* polling after work; SIGTERM ends the turn */
    SITE_DONE
};

/* What a child reports about its turn. */
struct site_result {
    enum status status;
    bool skipped; /* the command does not apply to this site */
    bool worked;  /* work was claimed */
    bool more;    /* the turn ended before the work did */
    int next_ms;  /* when to poll again, at the latest */
    bool moved;   /* wake_fd listens for an inbox that the site no longer uses */
};

/* What a child is told about its turn. */
struct site_turn {
    const char *path; /* of the site's file */
    int number;       /* from 0 */
    int idle_poll_ms; /* the default interval for a directory of this size */
    bool last;        /* the parent is exiting: only record that */
    int wake_fd;      /* of wake_open, or -1. Between turns, a wake-up on it starts the next one */
};

struct site_plan {
    const char *directory;
    int jobs;
    int spare;   /* connected turns beyond jobs, while others are slow */
    bool repeat; /* polls the sites and the directory until stopped; else each site ends once */
    int64_t until_ms; /* no turn starts after this time (clock.h); INT64_MAX: no limit */
    int start_ms;     /* a child that has not called site_progress by then is killed */
    /* Runs in the child. Returns result->status. */
    enum status (*run)(void *self, const struct site_turn *turn, struct site_result *result);
    void *self;
};

struct site_entry {
    char *file;
    char *name;                /* printable UTF-8 */
    struct site_result result; /* of the last turn */
    int turns;                 /* that have ended */
    bool finished;             /* without repeat: the command ran to its end, or failed */
    struct site_output *output;
    struct site_schedule *schedule;
};

/* Sorted by file name. */
struct site_list {
    struct site_entry **of;
    int count;
};

/* Fills list, which must be zeroed, and released whatever the result. The status is that of the
 * directory, and is reported on stderr; the sites' results are in the list. */
enum status sites_run(const struct site_plan *plan, struct site_list *list);
void site_list_release(struct site_list *list);

/* Return what the site's last turn wrote to stdout, which the caller may modify, and the reason
 * for its failure. Never NULL. Both are empty after a plan with repeat. */
char *site_stdout(const struct site_entry *site);
const char *site_error(const struct site_entry *site);

/* In a child: reports a phase. The child is killed unless it ends or reports again within
 * limit_ms; 0: no limit. */
void site_progress(enum site_phase phase, int limit_ms);

/* Returns the status with the highest exit code. */
enum status sites_worst(const struct site_list *list);
/* Prints a row for each site with its last line of output, or its error. Earlier lines precede the
 * table. Returns sites_worst. */
enum status sites_print_table(const struct site_list *list);
/* Prints {"status": STATUS, "sites": [...]}: the object that each site printed, with the members
 * site, exit_code and, after a failure, error and message. A site without a status of its own gets
 * failed. status and failed may be NULL, for no such member. Returns sites_worst. */
enum status sites_print_json(const struct site_list *list, const char *status, const char *failed);

#endif
