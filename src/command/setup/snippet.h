/* snippet.h: the files that make a web server pass requests to hookonce. The shipped examples take
 * a whole prefix. setup replaces it with a pattern, a regular expression that lists exact URLs, and
 * later adds to that list in place, so that other edits of the file survive. */
#ifndef HOOKONCE_SETUP_SNIPPET_H
#define HOOKONCE_SETUP_SNIPPET_H

#include "common/buf.h"
#include "servers.h"

#define SNIPPET_EXAMPLES "share/doc/hookonce/httpd-conf"

enum snippet_state {
    SNIPPET_ABSENT, /* and setup cannot write it */
    SNIPPET_NEW,
    SNIPPET_EXACT, /* exists, with a pattern */
    SNIPPET_OTHER  /* from an earlier release, or the user's own: never changed */
};

struct snippet {
    const struct web_snippet *kind;
    enum snippet_state state;
    const char *start; /* how its pattern begins */
    struct buf text;
    bool changed;
};

/* Reads the file, or derives a new text from the shipped example. start: the beginning of the
 * pattern, with one open group. The Debian package installs a copy of the example, which counts as
 * new unless in_use. Reports failures. The caller releases snippet->text in any case. */
enum status snippet_load(struct snippet *snippet, const struct web_server *server,
                         const struct web_snippet *kind, const char *start, bool in_use);

/* Gives the snippet the text of another kind for the same file, with the same pattern. Reports a
 * file with a directive that its present kind does not have, because that would be lost. */
enum status snippet_convert(struct snippet *snippet, const struct web_server *server,
                            const struct web_snippet *kind);

/* Replaces every occurrence in the text of the shipped file path. Reports a text that has none. */
enum status snippet_edit(struct buf *text, const char *from, const char *to, const char *path);

/* Returns whether the snippet has a pattern that lacks the path. */
bool snippet_lacks(const struct snippet *snippet, const char *path) MUST_CHECK;
/* Returns whether the text, outside its comments, names the first segment of a path as a prefix of
 * URLs. For a snippet without a pattern. */
bool snippet_has_prefix(const struct snippet *snippet, const char *path) MUST_CHECK;
/* Adds a path to the pattern, with and without a final slash. A placeholder matches one segment.
 * A failure shows in snippet->text. */
void snippet_add(struct snippet *snippet, const char *path);

#endif
