/* The list of texts that a configuration owns. They are wiped when it is freed. */
#include "conf_keys.h"

#include <stdlib.h>
#include <string.h>

struct conf_text {
    struct conf_text *next;
    char text[];
};

const char *conf_text_add(struct conf_text **list, const char *text)
{
    size_t room = strlen(text) + 1;
    struct conf_text *kept = malloc(sizeof(*kept) + room);

    if (kept == NULL)
        return NULL;
    kept->next = *list;
    *list = kept;
    return memcpy(kept->text, text, room);
}

void conf_texts_free(struct conf_text *list)
{
    for (struct conf_text *next; list != NULL; list = next) {
        next = list->next;
        explicit_bzero(list->text, strlen(list->text)); /* secrets, and passwords in URLs */
        free(list);
    }
}
