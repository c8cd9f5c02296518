/* erase.h: removes a word, such as a customer's id or e-mail address, from all stored content.
 * If the word is the own address of just one customer at an endpoint, their other events go too.
 * erase_scan changes nothing and returns a plan; erase_apply changes only the records of that plan.
 * No transaction is open on entry or return, and both set the session's deadline themselves. */
#ifndef HOOKONCE_ADMIN_ERASE_H
#define HOOKONCE_ADMIN_ERASE_H

#include "admin/audit.h"
#include "admin/customers.h"
#include "admin/word_pattern.h"
#include "conf/conf.h"

struct erase_filter {
    const char *word;     /* 1 to WORD_MAX bytes */
    const char *endpoint; /* NULL: all, and records without one */
    const char *fields;   /* as in erase_match, separated by commas; NULL: all */
    bool unprocessed;     /* also discard unprocessed events and unsent messages */
};

/* What happens to a match. A record counts under the first verdict among its matches. */
enum erase_verdict {
    ERASE_SELECTED,
    ERASE_UNPROCESSED,
    ERASE_EXCLUDED,   /* by the filter */
    ERASE_DENIED,     /* the role may not update the column */
    ERASE_UNCERTAIN,  /* part of a value, or a short number: selected only by its field */
    ERASE_SHARED,     /* a spool file that may hold other events */
    ERASE_KEY,        /* needed to recognise duplicates */
    ERASE_MENTION,    /* has the id of the address's customer, but is not that customer's */
    ERASE_AMBIGUOUS,  /* of one of several customers who have the address at an endpoint */
    ERASE_BOOKED,     /* an invoice's or an account's id in the ledger */
    ERASE_UNREADABLE, /* not searched: the role may not read the table; has no count */
    ERASE_VERDICTS
};

/* The records of one store that match in one field. endpoint and field are untrusted text. */
struct erase_match {
    const char *store; /* "receipts" */
    char endpoint[128], field[512];
    enum erase_verdict verdict;
    int64_t records;
};

struct erase_plan {
    int64_t records[ERASE_VERDICTS];
    int64_t discarded;                 /* selected records that are unprocessed */
    const struct customers *customers; /* those whose own address the word is */
    bool skipped_table;                /* the role could not read one */
    /* Private. */
    struct erase_filter filter;
    const struct conf *conf;
    struct customers found; /* empty after a rescan */
    struct buf ids; /* pointers to the followed customers' ids that no other text would have */
    struct word_pattern pattern;
    struct word_pattern id_pattern; /* for those ids */
    struct buf either;              /* both patterns' "anywhere" */
    struct buf matches, batches, files, holdings;
    /* What erase_rescan needs. */
    char server[40];       /* when the database server started */
    char horizon[16];      /* all earlier transactions had ended before the scan */
    struct buf key_hashes; /* of the rows that may contain the word, each after a space */
    const struct erase_plan *earlier; /* NULL: the scan reads all content */
};

/* conf may be NULL: then no spool is searched. It and the filter's strings must outlive the plan.
 * erase_plan_release must follow in any case. */
enum status erase_scan(struct db *db, const struct conf *conf, const struct erase_filter *filter,
                       struct erase_plan *plan);
/* Returns what erase_scan would return now with the arguments of an earlier plan. It is faster,
 * because it skips the content of rows that did not have the word then, and have not changed. It
 * follows the same customers, whose address may be gone. The earlier plan must outlive this one. */
enum status erase_rescan(struct db *db, const struct erase_plan *earlier, struct erase_plan *plan);
/* Returns match number n; NULL after the last one. */
const struct erase_match *erase_match_at(const struct erase_plan *plan, int n);
/* Returns whether the customer in this row of plan->customers has records that giving erase the id
 * could remove. Only the verdicts from first on count. */
bool erase_leaves_customer(const struct erase_plan *plan, int row, enum erase_verdict first);
/* Returns whether a text that has this id means the customer. An id such as 57 or "anna" may also
 * be an order, an amount or somebody else's name, and so counts only in the preset's own field. */
bool erase_is_unmistakable(const char *id);
/* Works in short transactions, each with an audit log entry from which the word is removed.
 * *erased counts the committed records, also after a failure. */
enum status erase_apply(struct db *db, const struct erase_plan *plan, struct actor *actor,
                        int64_t *erased);
void erase_plan_release(struct erase_plan *plan);

#endif
