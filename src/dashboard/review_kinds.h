/* review_kinds.h: what each reason for a review means, and the buttons that decide it. The Reviews
 * page and an event's page both show them. Owns nothing. */
#ifndef HOOKONCE_DASHBOARD_REVIEW_KINDS_H
#define HOOKONCE_DASHBOARD_REVIEW_KINDS_H

#include "page.h"

enum review_choices {
    CHOICES_RESOLVE,      /* the work is done elsewhere, such as at the provider */
    CHOICES_EVENT,        /* retry or skip a dead-lettered event */
    CHOICES_MESSAGE,      /* retry or skip a message or forward */
    CHOICES_REPLAY,       /* replay a forward, or accept it as applied */
    CHOICES_VARIANTS,     /* dismiss the variants; each is applied on its event's page */
    CHOICES_OWN_VARIANTS, /* in place of those on an event's page: dismiss only its variants */
    CHOICES_RESUME        /* resume a sink */
};

struct review_kind {
    const char *reason, *title, *explanation;
    enum review_choices choices;
};

/* Returns a reason's kind. A reason that a handler has chosen is its own title. */
struct review_kind review_kind_of(const char *reason);

/* Adds the buttons to a form whose fields "id" name the reviews. selected: the user selects them
 * with checkboxes. */
void review_buttons(struct page *p, enum review_choices choices, bool selected);

#endif
