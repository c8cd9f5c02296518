/* submission.h: makes a posted form act once, however often the browser sends it. page_form gives
 * each form a random field. The digest of all that is posted is then the ticket (admin/tickets.h),
 * so that the same form with other rows or another button is a new submission. A script's post has
 * no such field, and always acts.
 *
 * The ticket is used up only right before a change. A form that leads to a question or a preview
 * can therefore be sent again, and a double click shows that page. A confirmation has
 * the ticket of the form that led to it, so the browser's Back cannot get a second confirmation. */
#ifndef HOOKONCE_DASHBOARD_SUBMISSION_H
#define HOOKONCE_DASHBOARD_SUBMISSION_H

#include "page.h"

/* Fills p->submission. Must precede any change to p->form. */
enum status submission_begin(struct page *p);
/* Gives the confirmation that is being written the ticket of this request. */
void submission_continue(struct page *p);
/* Returns whether this request may make its changes. Repeated calls give the same result. After
 * false, the caller need not say why: submission_end replaces the page. */
bool submission_may_act(struct page *p) MUST_CHECK;
/* If another request has used up the ticket, replaces the page with one that says so. Returns the
 * error that has kept submission_may_act from using the ticket. */
enum status submission_end(struct page *p);

#endif
