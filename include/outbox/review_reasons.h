/* review_reasons.h: the reasons of the reviews that the dispatcher opens. They are stored, and also
 * appear in SQL, so they never change. */
#ifndef HOOKONCE_REVIEW_REASONS_H
#define HOOKONCE_REVIEW_REASONS_H

#define REVIEW_UNDELIVERED  "message_undelivered"
#define REVIEW_MAY_BE_THERE "message_may_be_there" /* a retry could repeat the effect */
/* The application marked a forward as applied, but reported a failure or lost its response. */
#define REVIEW_CONTRADICTION "applied_with_error"
/* A sink's application wrote to a table that cannot roll back. One review stands for the sink. */
#define REVIEW_NO_ROLLBACK "no_rollback"
/* An endpoint may lack the events of the period between a backup and its restore. */
#define REVIEW_RESTORE_GAP "restore_gap"

#endif
