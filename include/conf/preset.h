/* preset.h: the providers that the configuration knows by name. Each is a file,
 * src/conf/presets/NAME.conf, which the build compiles into a struct preset. A file has lines of
 * KEY = VALUE; an indented line continues the one before, and # at the start makes a comment. The
 * keys are the members of struct preset (sources is written source), those of preset_fields.h, and
 * the endpoint keys of hookonce.conf(5). Owns nothing; all texts are constants.
 *
 * Four kinds of comment record what a forward changes, each with its source: "# Response:" what
 * the provider does with a response's status, body and time; "# Expires:" what in the request
 * expires; "# Renewal:" which of a route's checks a renewed or late signature affects; "# Order:"
 * which events the provider keeps in order, even while one fails. No user sees a comment, so
 * whatever it demands of the user must also be in forward_advice. */
#ifndef HOOKONCE_PRESET_H
#define HOOKONCE_PRESET_H

#include "common/buf.h"
#include "common/compiler.h"
#include <stdbool.h>
#include <stddef.h>

/* What a preset's signature was checked against, strongest first. */
enum preset_evidence {
    EVIDENCE_PROGRAM,     /* program: the tests run the sending program itself */
    EVIDENCE_SDK,         /* sdk: the provider's SDK, or the source code that sends */
    EVIDENCE_SIGNATURE,   /* signature: a signed delivery that the provider published verifies */
    EVIDENCE_DOCS,        /* docs: the provider's documentation or API specification */
    EVIDENCE_THIRD_PARTY, /* third-party: nothing first-party; shown as unconfirmed */
    EVIDENCE_LEVELS
};

struct preset {
    const char *name;  /* of the file; receipts and handlers use it too */
    const char *title; /* the provider's own spelling */
    bool payments;     /* "payments = on": its events move money */
    enum preset_evidence evidence;
    /* The URLs of all "source" lines; the first supports evidence. Ends with NULL. */
    const char *const *sources;
    /* The URL where the provider says that event_time is the time of the event, rather than of the
     * object's creation or of a delivery attempt. NULL: event_time, if any, is unconfirmed. */
    const char *time_source;
    /* For an object in whose events event_time is wrong: its member with the time of its last
     * change, as one of the sources describes it. It applies to a forward whose "order" is a member
     * of the same object. May be NULL. */
    const char *object_time;
    const char *setup; /* steps at the provider, without a final full stop */
    const char *note;  /* a limit or caveat that no key expresses; may be NULL */
    const char *yours; /* the "yours = KEY = VALUE" lines, which the user completes; or NULL */
    /* The paragraphs of all "details" lines. Only hookonce providers NAME prints them, whereas
     * setup prints the note too. Ends with NULL. */
    const char *const *details;
    /* What the user of a forward must do before going live, because hookonce cannot keep what the
     * provider and the route had agreed. A few whole sentences, which must be safe to follow
     * literally. Most providers need none: NULL. */
    const char *forward_advice;
    /* A gateway's file says in "url_step" where to enter the URL, and has only the other steps in
     * "setup". The member setup joins both. This member, which is not a key, has the other steps
     * alone, for an endpoint that keeps its route's URL. NULL without url_step. */
    const char *other_steps;
    /* For a gateway (gateway.h): what its signature does not cover, in sentences; else NULL. */
    const char *not_signed;
    /* How setup asks for a secret that is not a signing secret; may be NULL. */
    const char *prompt;
    /* "chosen_secret = on": the user makes the secret up, and a working webhook may have none. */
    bool chosen_secret;
    /* "subaccounts = on": the subaccounts of one customer sign with secrets of their own, and their
     * event ids do not collide. They may therefore share an endpoint. */
    bool subaccounts;
    /* The default of that key for the endpoint's HTTP forwards; may be NULL. */
    const char *success_text;
    /* The default of that key for the endpoint's forwards, if the provider holds later events back
     * while one fails; else NULL. It names one object, because a failure blocks all events with the
     * same value. Check it against every event type, and give it a place for each way in which they
     * name that object. With "each", the path starts at an element of the list. */
    const char *order;
    /* Takes the place of order under latest = on, if order also groups events that do not carry the
     * object's state, and so must not supersede those that do. Usually NULL. */
    const char *latest_order;
    /* What the paths of the key "related" identify, to follow the words "Events about", and then
     * any exceptions; without a final full stop. NULL without that key. */
    const char *related_by;
    /* A response with this status acknowledges only the events whose ids its body lists, one on
     * each line. listed_ids locates these ids in the request, as LIST.MEMBER. Usually 0 and NULL.
     */
    int listing_status;
    const char *listed_ids;
    /* How a route tells the provider not to retry a failure: with this status, or with this header,
     * as "Name: value", where further values may follow after spaces. Usually 0 and NULL. These are
     * only for a signal that the provider defines for that purpose, and not for a rule such as "no
     * 4xx is retried": a broken route must get its retries. */
    int final_status;
    const char *final_header;
    /* An event type that the provider repeats for less than a day, whatever the response was, until
     * the route has settled the event through its API. See outbox/queue/repetitions.h. May be NULL.
     */
    const char *repeats_until_settled;
    bool cloudevents; /* "cloudevents = on": it uses the HTTP binding of CloudEvents */
    /* "sometimes_unsigned = on": by a fault of its own the provider may omit the signature, and
     * signs the retry. */
    bool sometimes_unsigned;
    /* With sends_once and a retry window: a clause that names the events without retries, for
     * messages. May be NULL. */
    const char *retry_exception;
    /* "fetched_singly = on": reconcile fetches the elements of its lists, so each = off is an
     * error. */
    bool fetched_singly;
    /* A provider may send one event to several webhooks. These copies are one event for each
     * recipient that they name. A webhook's own number in a header does not name one.
     *
     * recipient: if the copies have one id, the member that names a copy's recipient, as
     * "body:PATH". It must not change between retries. It is appended to the id after a colon,
     * and an event that is stored under the id alone is found without a previous_id.
     *
     * shared_id: if each copy has an id of its own, the header that they share (inbox/copies.h).
     * The provider must sign only the body.
     *
     * Both may be NULL, and neither applies to an id that the endpoint's own lines give. */
    const char *recipient, *shared_id;
    /* As in struct scheme. It does not apply if the endpoint has the key "signature". */
    const char *second_signature;
    /* For forwards, as in struct scheme; the value "on" sets a flag. other_headers must list every
     * header that the maker's verifier or middleware reads in any of its modes, except those of the
     * signature, the id and the type. */
    const char *companions, *renew, *other_headers, *spellings;
    bool signature_list, ignores_age, renews_in_body;
    /* All other lines. A provider with a row in scheme_table.c has its signature and id there.
     *
     * State facts; mode, tolerance and the outage status are derived from them:
     *   patience = 5s                  the documented timeout, from 1250ms to 60s
     *   retry_schedule = 5s, 3 x 10m   the delays between attempts; or else
     *   retry_window = 3d              first to last attempt, on the lowest plan; none; unknown
     *   retry_on = 429 5xx timeout     or any (exceptions such as 410 aside), or unknown
     *   retry_signature = fresh        or original, or unknown; where a time is signed
     *   retry_suspends = on            failures disable the endpoint early, or delay other events
     *   sends_once = on                retries are opt-in, or some kinds of event get none
     *
     * Event keys, where the provider has no unique id:
     *   id = content                   a digest without retry_changes and the signature
     *   id = body:id + delivery        every delivery is an event
     *   id = for a.b c.* use PLACES    a rule for these event types only
     *   recurring = a.b c.*            an id is a duplicate only within the retry window; *: all
     *   object = body:data.id          with recurring: another event about it ends the window.
     *                                  Default: order. Not for notifications of money
     *   previous_id = PLACES           after changing id: each id line of the last release
     *
     * Give "related" only to a provider that sends several requests at once. One that collects
     * events in long lists gets none, because a route takes a list's events one after another.
     * Compare the paths with every member by which an event names the objects in related_by, and
     * say in a comment where you did. Leave out an id that all of a site's events share, such as
     * its own account. The events without any path share one line, so a path for an event's own id
     * does harm unless other paths also find the objects that the event belongs to. */
    const char *keys;
};

/* Stands in for a preset where a command describes provider = hmac. preset_at and preset_find never
 * return it, and such an endpoint's own member preset is NULL. */
extern const struct preset preset_custom;

/* Returns a level as a preset's file spells it. */
const char *preset_evidence_name(enum preset_evidence evidence);
/* Returns the n-th preset, sorted by name; NULL after the last. */
const struct preset *preset_at(size_t n);
/* Returns the preset for a name as people write it (Cal.com, lemon-squeezy), or NULL. */
const struct preset *preset_find(const char *name);
/* Returns whether two provider names are equal, ignoring case, spaces and punctuation. */
bool preset_same(const char *name, const char *provider) MUST_CHECK;
/* Appends the message about an unknown provider: "is not a known provider: use ...". */
void preset_unknown(const char *name, struct buf *out);
/* Appends an [endpoint] section for the provider, for the user to copy and adapt. */
void preset_section(const struct preset *preset, struct buf *out);

#endif
