/* page.h: the state of a page while it is rendered (the user, the request and the HTML so far), and
 * the elements that all pages share. A snapshot, which hookonce page writes to a file, has no user,
 * no links and no buttons. Owns only the HTML. */
#ifndef HOOKONCE_PAGE_H
#define HOOKONCE_PAGE_H

#include "admin/states.h"
#include "common/buf.h"
#include "conf/conf.h"
#include "fields.h"
#include "http/http.h"
#include "postgres/db.h"
#include <stdbool.h>

#define PAGE_MAX (HTTP_RESPONSE_MAX - 65536) /* bytes */

#define SKIP_CONSEQUENCE                                                                           \
    "A skipped event is never processed, and its unsent forwards are discarded."

/* What submission.c knows about a posted form. */
struct submission {
    char ticket[65]; /* the digest of the form that began the action, in hexadecimal; "": none */
    bool tried;      /* to use up the ticket */
    bool is_first;   /* this request has used it up */
    enum status failure; /* of that try */
};

struct page {
    struct buf html;
    struct db *db;    /* NULL: wrong says why */
    int code;         /* HTTP status */
    const char *type; /* Content-Type when html holds no HTML; else NULL */
    int refresh;      /* seconds until the browser reloads; 0: never */
    bool standby;     /* the database is read-only, so changes is false */
    bool sent;        /* the response was streamed */
    bool has_button;  /* in the form being written */
    int unconfirmed;  /* how many actions wait for the user's confirmation */

    bool must_be_read;   /* an action's result has a question, a failure or a command's output */
    struct buf location; /* the target of a redirect, which replaces the page; empty: none */

    const char *who;       /* the logged-in user; NULL in a snapshot */
    bool is_operator;      /* that user may make changes, except on a standby */
    bool changes;          /* the user may make changes */
    const char *token;     /* the CSRF token, for every form that is posted */
    const char *name;      /* the last segment of the URL's path */
    const char *raw_query; /* the URL's query, not decoded */
    struct fields query;
    struct fields form; /* of a POST */
    struct submission submission;
    char states[STATES_MAX]; /* the requested states, with aliases resolved */

    const struct http_request *request;
    struct conf *conf;  /* NULL: wrong says why */
    const char *config; /* the configuration's file; "": the environment */
    const char *wrong;  /* why there is no configuration, or no database */
    char sqlstate[6];   /* of the failure to connect */
    bool unverified;    /* that failure, as db_unverified tells */
};

/* The words for what is sent. A site that only forwards is not told of sinks and the outbox. */
struct page_terms {
    const char *command;                              /* that does the same, for the audit log */
    const char *outbox, *subtitle, *sinks, *messages; /* headings */
    const char *sink, *message, *receiver;            /* nouns */
};
const struct page_terms *page_terms(const struct page *p);

/* Returns a value of the URL's query; NULL if it is absent or empty. */
const char *page_value(const struct page *p, const char *name);

/* Begins the page with the heading and the links to all pages. title: for the browser's tab; NULL:
 * the heading. seconds: until it reloads, 0 for never; a page that reloads has no fields. */
void page_begin(struct page *p, const char *title, const char *heading, int seconds);
/* Says below the heading what a list contains, and the time zone of its times. */
void page_subtitle(struct page *p, const char *text);
/* Writes a whole page that explains an HTTP error. */
void page_error(struct page *p, int code, const char *heading, const char *why);

/* Adds a link to a page with one query value; to is "PAGE?NAME". text NULL: shows the value. A
 * snapshot gets only the text. */
void page_link(struct page *p, const char *to, const char *value, const char *text);

/* The same, styled as a button; nothing in a snapshot. */
void page_link_button(struct page *p, const char *to, const char *value, const char *text);

/* Adds the state of this host's spool, if there is one. Needs no database. */
void page_spool(struct page *p, bool even_if_empty);

/* Begins a form for an action (action.h). class is a CSS class, or "". */
void page_form(struct page *p, const char *class);
void page_hidden(struct page *p, const char *name, const char *value);
/* Adds a button. without_note: the form's note is for another button, so it is not required, and
 * Enter never presses this one. */
void page_button(struct page *p, const char *action, const char *label, bool without_note);
/* Adds the highlighted button of a form that has no other. */
void page_primary(struct page *p, const char *action, const char *label);
/* Adds a whole form of one field and one button; nothing for a user who may not make changes. */
void page_action(struct page *p, const char *action, const char *label, const char *field,
                 const char *value);
/* Adds to a form a button "OPENER…" that reveals the consequence, a note and the action's button.
 */
void page_noted_button(struct page *p, const char *action, const char *opener,
                       const char *consequence, const char *label);

#endif
