/* action.h: what a form's button does. do.c has the table of actions; each handler calls admin/ on
 * the request's session, or runs a slow command, and writes its part of the result page. */
#ifndef HOOKONCE_DASHBOARD_ACTION_H
#define HOOKONCE_DASHBOARD_ACTION_H

#include "admin/audit.h"
#include "admin/description.h"
#include "page.h"

/* How the checked rows are grouped into calls of an action. */
enum action_batch {
    BATCH_ONE,
    BATCH_ALL,      /* "ID\nID" */
    BATCH_ENDPOINT, /* rows are "ENDPOINT ID"; a call gets "ENDPOINT ID\nID" */
};

struct action {
    const char *name;    /* the button's value */
    const char *command; /* its name on the command line, for the audit log */
    /* value: the checked rows; NULL for an action without a field. */
    enum status (*run)(struct page *p, const struct action *action, const char *value);
    int variant; /* for run: an enum events_action or message_action; else 1: pause, snooze or skip
                  */
    const char *field; /* the form field with the rows; NULL: the form's filter selects them */
    const char *noun;  /* precedes a row in its heading, if the rows are bare numbers */
    enum action_batch batch;
    bool needs_note;
    bool without_database; /* works during an outage */
    const char *sink;      /* the only one that action_messages changes; NULL: the form's, if any */
};

/* Describes the user and the action. arguments: one a line; may be NULL. */
void action_actor(const struct page *p, const struct action *action, const char *arguments,
                  struct actor *actor);
/* Returns a field of the form, and appends it to the actor's command as an option if present. */
const char *action_option(const struct page *p, const char *field, const char *option,
                          struct actor *actor);
/* Adds a line to the result. */
void action_report(struct page *p, bool good, const char *format, ...) PRINTF_LIKE(3, 4);
/* Reports an action that is missing from the audit log, on the page and in the server's log. */
void action_check_logged(struct page *p, const struct actor *actor);
/* Shows an action's notes, and returns whether it may go ahead. An action by filter, whose page
 * this begins, needs a confirmation; one on named rows only after a warning. Until then, this
 * counts the action in p->unconfirmed, and adds to a form that repeats the fields. do.c ends that
 * form. An action that goes ahead has used up the form's ticket; one that changes data without this
 * function must call submission_may_act itself. */
bool action_confirmed(struct page *p, const struct description *d, const char *noun,
                      const struct fields *fields) MUST_CHECK;

/* In action.c. */
enum status action_events(struct page *p, const struct action *action, const char *value);
enum status action_messages(struct page *p, const struct action *action, const char *ids);
enum status action_sink(struct page *p, const struct action *action, const char *name);
enum status action_pause(struct page *p, const struct action *action, const char *endpoint);

/* In action_review.c. action_review_subject retries, skips or resumes what the review is about. */
enum status action_review(struct page *p, const struct action *action, const char *id);
/* Dismisses the review's variants of the event in the form's field "event". */
enum status action_dismiss(struct page *p, const struct action *action, const char *id);
enum status action_replay(struct page *p, const struct action *action, const char *id);
enum status action_review_subject(struct page *p, const struct action *action, const char *id);

/* In preview.c. Reads the form's id, "ENDPOINT EVENT", or else its cause. The rows that it shows
 * may hold personal data, so the view is audited. */
enum status action_preview(struct page *p, const struct action *action, const char *value);

/* In action_resend.c. Both read the form's sink, since and before; action_resend also its tenant.
 */
enum status action_resend(struct page *p, const struct action *action, const char *value);
enum status action_backfill(struct page *p, const struct action *action, const char *value);

/* In action_command.c. The first two run outbox replay and forward NAME, without asking. */
enum status action_run_replay(struct page *p, const char *sink, const char *since,
                              const char *until);
enum status action_run_backfill(struct page *p, const struct backfill *backfill, const char *since,
                                const char *until);
enum status action_reconcile(struct page *p, const struct action *action, const char *endpoint);
enum status action_resume(struct page *p, const struct action *action, const char *endpoint);
enum status action_variant(struct page *p, const struct action *action, const char *id);
enum status action_selftest(struct page *p, const struct action *action, const char *value);
enum status action_test_alert(struct page *p, const struct action *action, const char *value);
enum status action_migrate(struct page *p, const struct action *action, const char *value);

#endif
