#include "review_kinds.h"

#include "outbox/review_reasons.h"
#include "reconcile/reconcile.h"

#include <stdio.h>
#include <string.h>

static const struct review_kind kinds[] = {
    {"attempts_exhausted", "Out of attempts",
     "The handler failed at every attempt, so the event has had no effect. Fix the error and retry "
     "the event, or skip it if it is no longer wanted.",
     CHOICES_EVENT},
    {"parked", "Could not be applied",
     "The event is stored, but cannot be applied as it is, and no automatic retry would help. Fix "
     "the cause and retry the event, or skip it if it is not wanted. Forwards are sent all the same, so do not apply an event again that the application has received.",
     CHOICES_EVENT},
    {REVIEW_UNDELIVERED, "Not delivered",
     "The message or forward was not delivered, and no attempts are left. Correct the cause that its error names and retry it, or skip it if it is no longer wanted.",
     CHOICES_MESSAGE},
    {REVIEW_MAY_BE_THERE, "May have had its effect",
     "The receiver may have applied the message or forward without confirming it. Look for its "
     "effect there. Skip it if you find the effect; otherwise fix the receiver and retry it.",
     CHOICES_MESSAGE},
    {REVIEW_CONTRADICTION, "Applied with an error",
     "The application marked the event as applied, but reported a failure or lost its response. "
     "Replay the event if its effect is missing; if only a job is missing, queue it by hand. "
     "Resolving accepts it as applied.",
     CHOICES_REPLAY},
    {REVIEW_NO_ROLLBACK, "Table cannot roll back",
     "During a forward, the application wrote to a table that cannot roll back, such as a MyISAM table. If a forward fails after such a write, its retry repeats the write. Convert the tables to InnoDB, then resolve the review. It reopens if this happens again.",
     CHOICES_RESOLVE},
    {"payment_for_void_invoice", "Payment for a void invoice",
     "A payment arrived for an invoice that had been voided, and was not booked. Check with the "
     "provider whether it needs a refund or a manual booking, then resolve the review.",
     CHOICES_RESOLVE},
    {"void_for_paid_invoice", "Void for a paid invoice",
     "The provider reported an invoice as void after its payment was booked. The invoice stays "
     "paid. Check with the provider which is true, correct your books if necessary, then resolve "
     "the review.",
     CHOICES_RESOLVE},
    {"variant", "Different body under the same id",
     "A delivery had the id of a stored event but a different body. It was kept as a variant, and "
     "not applied. The event's page shows the difference: apply the variant there if it is a "
     "separate event, or a copy in another API version whose stored version the application has "
     "ignored. Dismiss the others.",
     CHOICES_VARIANTS},
    {"unidentified", "No usable id or type",
     "An event lacked the id or type that the endpoint expects. It is stored under a digest of its "
     "body or with the type unknown, and later ones open no further review. Correct the endpoint's "
     "id and type keys, then resolve the review.",
     CHOICES_RESOLVE},
    {RECONCILE_REVIEW, "Missed events may remain",
     "A run that fetched missed events was incomplete; the detail says why. To send the events that "
     "it lists, fetch on the endpoint's page with its from as since, and its until and type. "
     "Resolving drops them. If it lists none, correct the cause and fetch again, or resolve it to "
     "accept the gap.",
     CHOICES_RESOLVE},
    {REVIEW_RESTORE_GAP, "Events may be missing after a restore",
     "The database was restored from a backup, and lacks the events that arrived after that backup. "
     "Fetch them on the endpoint's page, with the review's from as since. If hookonce cannot fetch "
     "them, have the provider resend them, then resolve the review.",
     CHOICES_RESOLVE},
    {"sink_paused", "Sending paused",
     "An operator paused this destination. Its messages and forwards wait until it is resumed.",
     CHOICES_RESUME},
    {"sink_stopped", "Sending stopped",
     "The receiver responded with 410 Gone, or a forward loops, so nothing more is sent. "
     "Correct the URL "
     "or the receiver, then resume.",
     CHOICES_RESUME},
};

struct review_kind review_kind_of(const char *reason)
{
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        if (strcmp(kinds[i].reason, reason) == 0)
            return kinds[i];
    }
    return (struct review_kind){
        reason, reason,
        "One of your handlers applied the event and asked for this review. Check the case that the "
        "detail describes, then resolve the review with a note.",
        CHOICES_RESOLVE};
}

/* A choice has a button that acts at once, or one that asks for a note, or both. */
static const struct buttons {
    const char *action, *verb;
    const char *noted_action, *noted_verb, *consequence;
} buttons[] = {
    [CHOICES_RESOLVE] = {NULL, NULL, "resolve", "Resolve",
                         "Closes the review. Its event stays as it is."},
    [CHOICES_EVENT] = {"retry-review", "Retry", "skip-review", "Skip", SKIP_CONSEQUENCE},
    [CHOICES_MESSAGE] = {"retry-review", "Retry", "skip-review", "Skip",
                         "A skipped message is not sent."},
    [CHOICES_REPLAY] = {"replay", "Replay", "resolve", "Resolve",
                        "Accepts the event as applied. It is not sent again."},
    [CHOICES_VARIANTS] = {NULL, NULL, "resolve", "Dismiss",
                          "Closes the review without applying its pending variants. They may "
                          "belong to several events of this type."},
    [CHOICES_OWN_VARIANTS] =
        {NULL, NULL, "dismiss", "Dismiss",
         "This event's pending variants are not applied. Those of other events stay pending."},
    [CHOICES_RESUME] = {"retry-review", "Resume", NULL, NULL, NULL},
};

void review_buttons(struct page *p, enum review_choices choices, bool selected)
{
    const struct buttons *b = &buttons[choices];
    char label[32];

    if (b->action != NULL) {
        snprintf(label, sizeof(label), "%s%s", b->verb, selected ? " selected" : "");
        page_button(p, b->action, label, true);
    }
    if (b->noted_action != NULL) {
        snprintf(label, sizeof(label), "%s%s", b->noted_verb, selected ? " selected" : "");
        page_noted_button(p, b->noted_action, b->noted_verb, b->consequence, label);
    }
}
