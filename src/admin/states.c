#include "admin/states.h"

#include "common/compiler.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#define SEPARATORS ", "

static const struct {
    const char *name, *label, *aliases;
} states[] = {
    {STATE_PENDING, "pending", ""},
    {STATE_RUNNING, "running", "processing"},
    {"sending", "sending", "running"},
    {STATE_RETRYING, "retrying", "failed"},
    {STATE_DEAD, "dead-lettered", "dead, dead-letter, parked"},
    {"paused", "paused", "held"},
    {STATE_BLOCKED, "blocked", ""},
    {"processed", "processed", "done"},
    {STATE_DELIVERED, "delivered", "sent"},
    {"ignored", "ignored", "skipped"},
};

const char *states_label(const char *name)
{
    for (size_t i = 0; name != NULL && i < ARRAY_LEN(states); i++) {
        if (strcmp(states[i].name, name) == 0)
            return states[i].label;
    }
    return name;
}

static const char *next_word(const char *list)
{
    list += strcspn(list, SEPARATORS);
    return list + strspn(list, SEPARATORS);
}

/* Returns the place in the list of the first word of text, or NULL. */
static const char *find_word(const char *list, const char *text)
{
    size_t len = strcspn(text, SEPARATORS);

    for (; *list != '\0'; list = next_word(list)) {
        if (strcspn(list, SEPARATORS) == len && strncasecmp(list, text, len) == 0)
            return list;
    }
    return NULL;
}

/* Finds a state by name, or else by label or alias: "skipped" is a state of messages, but an alias
 * for events. */
static const char *find_state(const char *known, const char *text)
{
    const char *found = find_word(known, text);

    for (size_t i = 0; found == NULL && i < ARRAY_LEN(states); i++) {
        if (find_word(states[i].label, text) != NULL || find_word(states[i].aliases, text) != NULL)
            found = find_word(known, states[i].name);
    }
    return found;
}

const char *states_parse(const char *known, const char *text, char out[STATES_MAX])
{
    size_t at = 0;

    out[0] = '\0';
    for (text += strspn(text, SEPARATORS); *text != '\0'; text = next_word(text)) {
        const char *state = find_state(known, text);

        if (state == NULL)
            return text;
        at += (size_t)snprintf(out + at, STATES_MAX - at, "%s%.*s", at > 0 ? " " : "",
                               (int)strcspn(state, SEPARATORS), state);
        if (at >= STATES_MAX)
            return text;
    }
    return NULL;
}

const char *states_canonical(const char *known, const char *text, char out[STATES_MAX])
{
    return text != NULL && states_parse(known, text, out) == NULL && out[0] != '\0' ? out : text;
}

const char *states_labels(const char *known, char out[STATES_MAX])
{
    char name[STATES_MAX];
    size_t len = 0;

    out[0] = '\0';
    for (const char *at = known; *at != '\0' && len < STATES_MAX; at = next_word(at)) {
        snprintf(name, sizeof(name), "%.*s", (int)strcspn(at, SEPARATORS), at);
        len += (size_t)snprintf(out + len, STATES_MAX - len, "%s%s", len > 0 ? ", " : "",
                                states_label(name));
    }
    return out;
}
