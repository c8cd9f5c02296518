/* payload.h: converts a verified body to JSON that json-c and PostgreSQL's jsonb read identically,
 * decodes its encoded members (decoding.h) and masks the endpoint's secrets in it. A payload owns
 * its document and the strings that had to be built. Its other pointers refer to the body, which
 * must outlive it. */
#ifndef HOOKONCE_PAYLOAD_H
#define HOOKONCE_PAYLOAD_H

#include "common/buf.h"
#include "common/compiler.h"
#include "common/jsondoc.h"
#include "common/jsonpath.h"
#include "common/jsonscan.h"
#include "common/status.h"
#include "provider/scheme.h"
#include <stdbool.h>

#define PAYLOAD_DEPTH_MAX JSONSCAN_DEPTH_MAX

#define MASK_TEXT "********" /* replaces a secret in a stored body */

enum payload_format {
    PAYLOAD_JSON,
    PAYLOAD_URLENCODED,
    PAYLOAD_MULTIPART,
    PAYLOAD_DATA /* any bytes: from payload_read_data, or a CloudEvent in binary mode */
};

/* How to read JSON that begins with a byte order mark. */
enum payload_mark {
    MARK_SKIP,
    MARK_KEEP /* as release 1.2.0 did: the body is then no JSON */
};

struct payload {
    struct jsondoc *doc; /* a view of text */
    const char *text;    /* for json-c and jsonb: an object or an array */
    size_t len;
    const char *raw; /* the original bytes, with secrets masked, if text differs; or NULL */
    size_t raw_len;
    enum payload_format format;
    bool is_opaque;           /* made by payload_read_data */
    bool has_too_many_fields; /* the reason why payload_read has returned ST_FORM */
    const char *unreadable;   /* why it must not reach a handler (static); or NULL */
    bool replaced;            /* U+FFFD in text may replace an invalid character */
    enum payload_mark mark;
    bool skipped_mark; /* the event's JSON began with a byte order mark, which only raw has */

    /* Event keys are computed from the following. They may contain secrets, and must not be
     * stored. */
    const char *exact; /* the JSON after decoding; else before any replacement, and not always valid
                          UTF-8 */
    const char *unmasked;   /* text before masking and wrapping */
    const char *digested;   /* for an element of a list: the input of the place "digest" */
    struct buf unconverted; /* a URL-encoded form read as UTF-8, if that differs; else empty */
    struct buf fields;      /* a form's fields as JSON: the same whatever the multipart boundary */

    struct buf unwrapped, repaired, fixed, decoded, wrapped, masked_text,
        masked_raw; /* own the texts */
};

/* Reads a body; a scalar becomes {"value": scalar}. ST_JSON, ST_JSON_DEPTH, ST_FORM, ST_NOMEM.
 * payload_release must follow, whatever the status. */
enum status payload_read(const struct verified *verified, enum payload_mark mark,
                         struct payload *p);
/* Returns whether payload_read, which returned status, found neither a JSON object or array nor a
 * form. */
bool payload_is_unstructured(const struct payload *p, enum status status) MUST_CHECK;
/* Replaces such a payload with one that holds the body as data (data.h). ST_NOMEM, ST_INTERNAL. */
enum status payload_read_data(const struct verified *verified, struct payload *p);
/* Reads a value inside whole->exact as a payload of its own. ST_NOMEM. Release as above. */
enum status payload_element(const struct verified *verified, const struct payload *whole,
                            const char *value, struct payload *p);
/* Reads a text as it was stored. ST_JSON, ST_JSON_DEPTH, ST_NOMEM. Release as above. */
enum status payload_restore(const char *text, struct payload *p);
void payload_release(struct payload *p);

#endif
