/* pool.h: what the responders of one user know about each other: which processes share a listening
 * socket (a pool), whether they serve several sites, which of them are storing a batch, and which
 * wait for a database. Plain CGI processes count as one pool that is never shared. Nothing is
 * locked: a race can at worst end one wait too early or too late. */
#ifndef HOOKONCE_POOL_H
#define HOOKONCE_POOL_H

#include "common/compiler.h"
#include <stdbool.h>
#include <stdint.h>

/* Counts this FastCGI process as a member of the pool on descriptor 0. */
void pool_join(void);
/* Notes a site that this process serves. */
void pool_serve(uint64_t site);
/* Returns whether the pool has served more than one site. */
bool pool_is_shared(void);
/* Returns whether a connection waits to be accepted. */
bool pool_has_queue(void);

/* Tells the others that this process is about to accept a connection. A web server may send the
 * request itself a moment later, and that would be time enough for all of them to accept one. */
void pool_expect_batch(void);
/* Mark the start and the end of this process's work on a batch, which may be a single request. A
 * start also ends the batch before it. */
void pool_begin_batch(void);
void pool_end_batch(void);
/* Notes a request that a larger batch would not make cheaper, such as one with an SQL handler. */
void pool_note_separate_work(void);
/* Returns for how many milliseconds this process should leave waiting requests to other processes,
 * which are about to take them as a batch. 0: it should accept them. */
int pool_defer_ms(void) MUST_CHECK;

/* Mark the start and the end of a stall: a wait of DB_STALL_MS or more for a database. circuit:
 * the key (circuit.h) of the work that waits. */
void pool_stall(uint64_t circuit);
void pool_resume(void);

struct pool_survey {
    int processes;
    int ahead;        /* processes that stalled before this one; all stalled ones if it has not */
    int same_circuit; /* those of them that wait for the given circuit */
    int behind;       /* processes that stalled after this one */
};
struct pool_survey pool_survey(uint64_t circuit);

/* Timestamps that all processes of the user share: when each of these last happened. */
enum pool_mark {
    POOL_FAILURE,    /* a circuit recorded a failure */
    POOL_HANG,       /* attempts of two sites failed after a long wait */
    POOL_PROBE,      /* a request began to probe an open circuit */
    POOL_BACKGROUND, /* work between requests began to probe one */
    POOL_MARKS
};
void pool_mark(enum pool_mark mark);
void pool_unmark(enum pool_mark mark);
bool pool_marked_within(enum pool_mark mark, int ms);
/* Sets the mark unless it was set within ms. Of concurrent callers only one gets true. */
bool pool_claim(enum pool_mark mark, int ms);

/* Times in shared memory are wall-clock milliseconds, because the file may survive a reboot. A time
 * in the future is not recent. */
int64_t pool_now(void);
bool pool_is_recent(int64_t time, int ms);

#endif
