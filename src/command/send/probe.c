#include "probe.h"

#include "sample.h"

#include <stdlib.h>
#include <string.h>

const char *probe_place(const struct scheme_place *places)
{
    return places[0].where == NULL ? "" : places[0].where;
}

const char *probe_write(const struct scheme *scheme, const char *id, const char *text, int pad,
                        struct json_object **event)
{
    char *note = calloc((size_t)pad + 1, 1);

    *event = json_object_new_object();
    if (*event == NULL || note == NULL) {
        free(note);
        return NULL;
    }
    memset(note, '.', (size_t)pad);
    sample_fill(*event, scheme_sent_id(scheme), id);
    sample_fill(*event, scheme->type, PROBE_TYPE);
    json_object_object_add(*event, "selftest",
                           json_object_new_string(id)); /* makes the body's digest unique, too */
    json_object_object_add(*event, "text", json_object_new_string(text));
    json_object_object_add(*event, "note", json_object_new_string(note));
    free(note);
    *event = sample_wrap(scheme, *event);
    return json_object_to_json_string_ext(*event, JSON_C_TO_STRING_PLAIN);
}
