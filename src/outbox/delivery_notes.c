#include "delivery_notes.h"

#include "common/digest.h"
#include "outbox/forward/verdict.h"
#include "spool/spool_kept.h"

#include <stdio.h>
#include <string.h>

static bool needs_note(const struct attempt *a)
{
    if (a->state != ATTEMPT_ENDED || a->is_noted || a->message.probe)
        return false;

    const enum verdict verdict = verdict_after_sending(a);

    return verdict == VERDICT_DELIVERED || verdict == VERDICT_CONTRADICTORY;
}

static void add_note(struct jsonbuild notes, const struct attempt *a)
{
    const struct jsonbuild note = jsonbuild_object(notes, NULL);
    unsigned char digest[DIGEST_MAX];
    char endpoint[CONF_NAME_MAX + CONF_TENANT_MAX + 2];

    if (digest_plain(DIGEST_SHA256, a->message.id, strlen(a->message.id), digest) != ST_OK) {
        buf_starve(notes.out);
        return;
    }
    jsonbuild_text(note, "kind", "delivered");
    jsonbuild_encoded(note, "message", ENCODE_HEX, digest, digest_len(DIGEST_SHA256));
    jsonbuild_text(note, "sink", a->sink->name);
    if (a->sink->forwarded == NULL || a->event_id == NULL)
        return;
    snprintf(endpoint, sizeof(endpoint), "%s%s%s", a->sink->forwarded->name,
             a->tenant[0] != '\0' ? "/" : "", a->tenant);
    jsonbuild_text(note, "endpoint", endpoint);
    jsonbuild_text(note, "event_id", a->event_id);
    jsonbuild_bool(note, "confirmed", attempt_is_confirmed(a));
}

void delivery_notes_keep(const struct conf *conf, struct attempt *list)
{
    SCOPED(buf) text = {0};
    const struct jsonbuild notes = jsonbuild_new_array(&text);

    for (struct attempt *a = list; a != NULL; a = a->next) {
        if (needs_note(a)) {
            add_note(notes, a);
            a->is_noted = true;
        }
    }
    if (!jsonbuild_is_empty(notes))
        spool_keep_notes(conf, buf_failed(&text) ? NULL : text.data);
}
