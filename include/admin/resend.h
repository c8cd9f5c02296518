/* resend.h: what an operator is told before messages are sent again, in the same words on the
 * command line and in the dashboard: what the selection leaves out, what retention has removed, and
 * which effects the receiver may repeat. Changes nothing. */
#ifndef HOOKONCE_ADMIN_RESEND_H
#define HOOKONCE_ADMIN_RESEND_H

#include "admin/messages.h"

enum { RESEND_NOTES_MAX = 10, RESEND_NOTE_MAX = 512 };

struct resend_notes {
    int count;
    struct resend_note {
        bool warns; /* something may be missed or repeated; false: all is as intended */
        char text[RESEND_NOTE_MAX];
    } of[RESEND_NOTES_MAX];
};

/* selection: what messages_select has found for MESSAGES_RETRY and this filter. */
enum status resend_describe(struct db *db, const struct message_filter *filter,
                            const struct selection *selection,
                            struct resend_notes *notes) MUST_CHECK;

/* Finds out whether an operator has paused the filter's sink, or its tenant. */
enum status resend_is_paused(struct db *db, const struct message_filter *filter,
                             bool *paused) MUST_CHECK;

#endif
