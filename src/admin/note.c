#include "admin/note.h"

#include "common/compiler.h"

#include <string.h>

/* The spaces beyond ASCII that a keyboard or a pasted text brings, in UTF-8. */
static const char *const wide_spaces[] = {
    "\xc2\xa0",     /* no-break */
    "\xe2\x80\x8b", /* zero width */
    "\xe2\x80\xaf", /* narrow no-break */
    "\xe3\x80\x80", /* ideographic */
};

/* Returns the length of the space that begins the text, or 0. */
static size_t space_length(const char *text)
{
    for (size_t i = 0; i < ARRAY_LEN(wide_spaces); i++) {
        if (strncmp(text, wide_spaces[i], strlen(wide_spaces[i])) == 0)
            return strlen(wide_spaces[i]);
    }
    return strspn(text, " \t\n\v\f\r");
}

bool note_is_blank(const char *note)
{
    while (space_length(note) > 0)
        note += space_length(note);
    return note[0] == '\0';
}
