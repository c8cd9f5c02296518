/* timeline_steps.h: puts the rows of timeline_steps.sql into words. It never reads the database. */
#ifndef HOOKONCE_ADMIN_TIMELINE_STEPS_H
#define HOOKONCE_ADMIN_TIMELINE_STEPS_H

#include "admin/timeline.h"

/* Appends the types of the steps that a form shows, separated by spaces. */
void timeline_steps_types(enum timeline_form form, struct buf *out);
/* Appends the steps of TIMELINE_STEPS as a JSON array of objects with "at", "type" and "what". */
void timeline_steps_json(const char *text, struct buf *out);

#endif
