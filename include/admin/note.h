/* note.h: the reason that an operator gives for an action. Owns nothing. */
#ifndef HOOKONCE_ADMIN_NOTE_H
#define HOOKONCE_ADMIN_NOTE_H

#include <stdbool.h>

/* Returns whether a note has nothing to read: it is empty, or has only spaces of any kind. Such a
 * note counts as absent. */
bool note_is_blank(const char *note);

#endif
