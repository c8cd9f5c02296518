#include "provider/elements.h"

#include "common/jsonpath.h"
#include "common/jsontext.h"
#include "provider/event/place.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#define FIRST "0."

/* Returns the length of the place of the first element, "body:items.0.", at the beginning of the
 * signature's place; 0: there is none. */
static size_t first_element_len(const struct scheme *scheme)
{
    const char *where = scheme->signature, *list_end;

    if (scheme->each != NULL)
        list_end = place_of(where, scheme->each);
    else if (place_of(where, "body:" FIRST) != NULL)
        list_end = strchr(where, ':');
    else
        list_end = strstr(where, "." FIRST);
    if (list_end == NULL || (*list_end != '.' && *list_end != ':') ||
        place_of(list_end + 1, FIRST) == NULL)
        return 0;
    return (size_t)(list_end + 1 - where) + strlen(FIRST);
}

/* Returns whether places, or a signed text, name a member of the first element. */
static bool names_element(const struct scheme *scheme, const char *places)
{
    size_t len = first_element_len(scheme);

    for (; (places = strstr(places, "body:")) != NULL; places++) {
        if (strncmp(places, scheme->signature, len) == 0)
            return true;
    }
    return false;
}

/* If nothing in the element is signed, the array holds signatures and not events. */
const char *elements_signature_path(const struct scheme *scheme)
{
    size_t len = place_of(scheme->signature, "body:") == NULL || scheme->jwt.on
                     ? 0
                     : first_element_len(scheme);

    return len > 0 && (scheme_sends_secret(scheme) || names_element(scheme, scheme->signed_text))
               ? scheme->signature + len
               : NULL;
}

static const char *find_list(const struct scheme *scheme, const char *json)
{
    int len = (int)(first_element_len(scheme) - strlen("." FIRST));
    char where[SCHEME_PLACE_MAX];

    snprintf(where, sizeof(where), "%.*s", len, scheme->signature);
    return jsonpath_find(json, place_of(scheme->each != NULL ? scheme->each : where, "body:"));
}

bool elements_open(const struct scheme *scheme, const char *json, struct elements *list)
{
    const char *array;

    *list = (struct elements){.json = json, .path = elements_signature_path(scheme)};
    array = json == NULL || list->path == NULL ? NULL : find_list(scheme, json);
    list->first = array != NULL && *array == '[' ? jsonpath_first(array) : NULL;
    for (const char *at = list->first; at != NULL; at = jsonpath_after(list->after)) {
        list->after = jsontext_skip(at);
        list->count++;
    }
    if (list->first != NULL)
        list->envelope = (size_t)(list->first - json) + strlen(list->after);
    return list->first != NULL;
}

bool elements_envelopes_fit(size_t envelope, size_t count)
{
    return count <= 1 || envelope <= ELEMENTS_ENVELOPES_MAX / count;
}

static void add_between(const char *begin, const char *end, struct buf *out)
{
    buf_add(out, begin, (size_t)(end - begin));
}

void elements_wrap(const struct elements *list, const char *element, struct buf *out)
{
    add_between(list->json, list->first, out);
    add_between(element, jsontext_skip(element), out);
    buf_text(out, list->after);
}

static bool reads_only_members(const char *places)
{
    char room[SCHEME_PLACE_MAX];

    while (places != NULL) {
        const char *where = scheme_take_place(&places, room);

        if (place_of(where, "body:") == NULL && place_of(where, "is:") == NULL)
            return false;
    }
    return true;
}

bool elements_have_own_ids(const struct scheme *scheme)
{
    for (int i = 0; i < SCHEME_PLACES && scheme->id[i].where != NULL; i++) {
        if (!names_element(scheme, scheme->id[i].where) || !reads_only_members(scheme->id[i].where))
            return false;
    }
    return !scheme->id_and_body;
}

/* Verifying */

/* Writes the text without the elements whose byte in secrets is 0, and removes those bytes. */
static void remove_rejected(const struct elements *list, struct elements_kept *kept)
{
    const char *element = list->first;
    size_t count = 0;

    add_between(list->json, list->first, &kept->json);
    for (size_t i = 0; i < list->count; i++, element = jsonpath_next(element)) {
        if (kept->secrets.data[i] == 0)
            continue;
        buf_text(&kept->json, count > 0 ? "," : "");
        add_between(element, jsontext_skip(element), &kept->json);
        kept->secrets.data[count++] = kept->secrets.data[i];
    }
    buf_text(&kept->json, list->after);
    kept->secrets.data[kept->secrets.len = count] = '\0';
}

struct tally {
    size_t passed, rejected;
    size_t position;   /* of the first rejected element, from 1 */
    enum status cause; /* of its rejection */
};

/* Counts an element. facts become those of the first that passed, and until then of the first. */
static void count_element(struct tally *t, enum status status, const struct scheme_facts *own,
                          struct scheme_facts *facts)
{
    if (t->passed == 0 && (status == ST_OK || t->rejected == 0))
        *facts = *own;
    if (status == ST_OK) {
        t->passed++;
    } else if (t->rejected++ == 0) {
        t->position = t->passed + 1;
        t->cause = status;
    }
}

static enum status conclude(const struct elements *list, const struct tally *t,
                            struct scheme_facts *facts, struct elements_kept *kept)
{
    if (t->rejected > ELEMENTS_REJECTED_MAX)
        snprintf(facts->detail, sizeof(facts->detail), "more than %d elements do not verify",
                 ELEMENTS_REJECTED_MAX);
    if (t->rejected > ELEMENTS_REJECTED_MAX || t->passed == 0)
        return t->cause;
    facts->rejected = (int)t->rejected;
    if (t->rejected == 0)
        return ST_OK;
    snprintf(facts->detail, sizeof(facts->detail),
             "dropped %zu of %zu elements, first number %zu: %s", t->rejected, list->count,
             t->position, status_word(t->cause));
    remove_rejected(list, kept);
    return buf_status(&kept->json, ST_NOMEM);
}

enum status elements_verify(const struct elements *list,
                            enum status (*check)(void *self, const char *element,
                                                 struct scheme_facts *facts),
                            void *self, struct scheme_facts *facts, struct elements_kept *kept)
{
    struct tally tally = {0};

    kept->json = BUF(INT_MAX);
    kept->secrets = BUF(INT_MAX);
    for (const char *element = list->first;
         element != NULL && tally.rejected <= ELEMENTS_REJECTED_MAX;
         element = jsonpath_next(element)) {
        struct scheme_facts own = {.secret = 0};
        enum status status = check(self, element, &own);
        char secret = (char)(status == ST_OK ? own.secret : 0);

        if (status_http(status) >= 500) /* could not tell */
            return status;
        count_element(&tally, status, &own, facts);
        buf_add(&kept->secrets, &secret, 1);
    }
    return buf_failed(&kept->secrets) ? ST_NOMEM : conclude(list, &tally, facts, kept);
}

void elements_kept_release(struct elements_kept *kept)
{
    buf_release(&kept->json);
    buf_release(&kept->secrets);
}
