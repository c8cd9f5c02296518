#define _GNU_SOURCE /* memmem */
#include "outbox/sink_response.h"

#include "common/digest.h"
#include "common/jsondoc.h"
#include "common/jsonpath.h"
#include "common/jsontext.h"
#include "common/text.h"
#include "conf/preset.h"
#include "outbox/forward_key.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

struct span {
    const char *at;
    size_t len;
};

static struct span skip(struct span text, size_t len)
{
    return (struct span){text.at + len, text.len - len};
}

static bool begins_with(struct span text, struct span start)
{
    return text.len >= start.len && memcmp(text.at, start.at, start.len) == 0;
}

/* Also strips byte order marks: PHP prints one for each source file that was saved with it. */
static struct span trim(struct span text)
{
    const struct span mark = {JSONTEXT_MARK, strlen(JSONTEXT_MARK)};

    while (text.len > 0 && (isspace((unsigned char)text.at[0]) || begins_with(text, mark)))
        text = skip(text, begins_with(text, mark) ? mark.len : 1);
    while (text.len > 0 && isspace((unsigned char)text.at[text.len - 1]))
        text.len--;
    return text;
}

/* Returns a pattern up to its first wildcard. */
static struct span first_literal(struct span pattern)
{
    const char *star = memchr(pattern.at, '*', pattern.len);

    return (struct span){pattern.at, star == NULL ? pattern.len : (size_t)(star - pattern.at)};
}

/* Matches a text that may hold any bytes. Unless it is whole, its end is unknown, and so the
 * pattern must end with a wildcard. */
static bool matches(struct span pattern, struct span text, bool whole)
{
    struct span literal = first_literal(pattern);
    const char *found = begins_with(text, literal) ? text.at : NULL;

    if (literal.len == pattern.len)
        return whole && found != NULL && text.len == literal.len;
    while (found != NULL) {
        text = skip(text, (size_t)(found - text.at) + literal.len);
        pattern = skip(pattern, literal.len + 1);
        literal = first_literal(pattern);
        if (literal.len == pattern.len)
            return literal.len == 0 || (whole && text.len >= literal.len &&
                                        begins_with(skip(text, text.len - literal.len), literal));
        found = memmem(text.at, text.len, literal.at, literal.len);
    }
    return false;
}

static struct span trimmed(const char *text)
{
    return trim((struct span){text, strlen(text)});
}

/* Returns whether a line of the text is the word, apart from white space around it. */
static bool has_line(struct span text, struct span word)
{
    while (text.len > 0) {
        const char *end = memchr(text.at, '\n', text.len);
        const size_t len = end != NULL ? (size_t)(end - text.at) + 1 : text.len;
        const struct span line = trim((struct span){text.at, len});

        if (line.len == word.len && begins_with(line, word))
            return true;
        text = skip(text, len);
    }
    return false;
}

static bool lists_event(struct span response, struct jsondoc *request, const char *id)
{
    struct span word = {NULL, 0};

    if (id != NULL && id[0] == '"')
        word.at = jsondoc_string(request, id, &word.len);
    return word.at != NULL && has_line(response, word);
}

struct listing {
    bool any, all; /* of the request's events */
};

/* Finds out which events of its request a response lists. An event whose id cannot be read is not
 * listed, because a retry costs less than a loss. listed_ids: as in struct preset. */
static struct listing read_listing(struct span response, struct sink_sent sent,
                                   const char *listed_ids)
{
    const char *member = strchr(listed_ids, '.') + 1, *events;
    struct listing listing = {false, false};
    SCOPED(jsondoc) *request = NULL;
    char list[SCHEME_PLACE_MAX];

    if (sent.body == NULL || jsondoc_new(sent.body, sent.len, NULL, &request) != ST_OK)
        return listing;
    snprintf(list, sizeof(list), "%.*s", (int)(member - 1 - listed_ids), listed_ids);
    events = jsondoc_find(request, list);
    listing.all = events != NULL && events[0] == '[';
    for (const char *event = listing.all ? jsonpath_first(events) : NULL; event != NULL;
         event = jsonpath_next(event)) {
        const bool is_listed = lists_event(response, request, jsonpath_find(event, member));

        listing.any |= is_listed;
        listing.all &= is_listed;
    }
    return listing;
}

static struct span body_of(const struct web_response *response)
{
    return (struct span){response->body.len > 0 ? response->body.data : "", response->body.len};
}

static bool must_list(const struct conf_sink *sink, const struct web_response *response)
{
    return sink->listing != NULL && response->code == sink->listing->listing_status;
}

/* A confirmed key acknowledges the whole request, which a library may have skipped as applied. */
static bool leaves_out_event(const struct conf_sink *sink, struct sink_sent sent,
                             const struct web_response *response)
{
    if (!must_list(sink, response))
        return false;
    if (sent.key[0] != '\0' && forward_key_echo(sent.key, response->applied) == ECHO_KEY)
        return false;
    return !read_listing(body_of(response), sent, sink->listing->listed_ids).all;
}

enum sink_response sink_response_classify(const struct conf_sink *sink, struct sink_sent sent,
                                          const struct web_response *response)
{
    const char *pattern = sink->success_text;

    if (!conf_sink_succeeds(sink, response->code))
        return RESPONSE_WRONG_STATUS;
    if (pattern != NULL && !matches(trimmed(pattern), trim(body_of(response)), response->whole))
        return RESPONSE_WRONG_TEXT;
    if (leaves_out_event(sink, sent, response))
        return RESPONSE_UNLISTED;
    return RESPONSE_SUCCESS;
}

bool sink_response_lists_any(const struct conf_sink *sink, struct sink_sent sent,
                             const struct web_response *response)
{
    return must_list(sink, response) &&
           read_listing(body_of(response), sent, sink->listing->listed_ids).any;
}

const char *sink_response_objection(enum sink_response kind)
{
    if (kind == RESPONSE_WRONG_TEXT)
        return "the response does not match success_text";
    if (kind == RESPONSE_UNLISTED)
        return "the route does not list the id of every event, which asks for a retry (if it never "
               "lists any, set success_codes = 2xx)";
    return NULL;
}

static const struct preset *preset_of(const struct conf_sink *sink)
{
    return sink->forwarded != NULL ? sink->forwarded->preset : NULL;
}

const char *sink_response_final_header(const struct conf_sink *sink)
{
    return preset_of(sink) != NULL ? preset_of(sink)->final_header : NULL;
}

bool sink_response_is_final(const struct conf_sink *sink, const struct web_response *response)
{
    const struct preset *preset = preset_of(sink);
    const struct span given = trimmed(response->wanted);
    char value[sizeof(response->wanted)];

    if (preset == NULL || response->code < 300)
        return false;
    if (response->code == preset->final_status)
        return true;
    snprintf(value, sizeof(value), "%.*s", (int)given.len, given.at);
    return preset->final_header != NULL && text_has_word(strchr(preset->final_header, ' '), value);
}

bool sink_response_excerpt_matches(const struct conf_sink *sink, const char *excerpt)
{
    return matches(trimmed(sink->success_text), trimmed(excerpt), true);
}

bool sink_response_shows_in_excerpt(const struct conf_sink *sink)
{
    enum { PLAIN_MAX = 32 }; /* a longer word may be masked as a token */
    const char *text = sink->success_text;
    size_t len = 0;

    while (isalnum((unsigned char)text[len]) || (text[len] != '\0' && strchr("|-_.", text[len])))
        len++;
    return len <= PLAIN_MAX && (text[len] == '\0' || strcmp(text + len, "*") == 0);
}

int sink_response_text_digest(const struct conf_sink *sink)
{
    const char *text = sink->listing != NULL ? sink->listing->listed_ids : sink->success_text;

    return text == NULL ? 0 : (int)(digest_quick(text) % INT32_MAX) + 1;
}
