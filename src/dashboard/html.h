/* html.h: writes HTML into a buffer. Untrusted text must be added with html_text or a related
 * function. These escape it, so that it can add no tag or attribute, and replace characters that
 * change the writing direction. Owns nothing. */
#ifndef HOOKONCE_HTML_H
#define HOOKONCE_HTML_H

#include "common/buf.h"
#include <stdint.h>

#define HTML_NUMBER_MAX 32
#define HTML_PHRASE_MAX 512

/* Begins a self-contained page without scripts, up to its <body>. title is for the browser's tab.
 * The browser reloads the page after the given seconds; 0: never. */
void html_begin(struct buf *page, const char *title, int seconds);
void html_end(struct buf *page);
/* Adds the Content-Security-Policy header. It allows only the style sheet of html_begin, and forms
 * that post to this site. */
void html_policy(struct buf *headers);

/* Adds a text, cut after 300 characters; NULL adds nothing. */
void html_plain(struct buf *page, const char *text);
/* Likewise, where markup is allowed: a long id is clipped to its line instead of being broken. */
void html_text(struct buf *page, const char *text);
/* Like html_element, for a text that may be an event type. A long type wraps at its dots. */
void html_name(struct buf *page, const char *tag, const char *text);
/* Adds a text inside a tag; NULL adds nothing. */
void html_element(struct buf *page, const char *tag, const char *text);
/* Adds a whole text with its line feeds. */
void html_lines(struct buf *page, const char *text);
/* Adds a block with text from an event, which is cut if it could fill the page. */
void html_payload(struct buf *page, const char *text);
/* Adds a whole text, escaped for an attribute in double quotation marks. */
void html_value(struct buf *page, const char *text);
/* Adds a percent-encoded text to the URL of a link. */
void html_url(struct buf *page, const char *text);
/* Adds a number in groups of three digits: 3,904. */
void html_number(struct buf *page, int64_t number);
/* Formats a number as html_number does. Returns out. */
const char *html_grouped(int64_t number, char out[HTML_NUMBER_MAX]);
/* Writes unescaped text from a pattern, in which # is the count, @ the name, and {one|many} depends
 * on the count. Returns out. */
const char *html_phrase(const char *pattern, int64_t count, const char *name,
                        char out[HTML_PHRASE_MAX]);

/* Begins a table, with a caption for screen readers. Titles are separated by |. A title that begins
 * with # heads a column of numbers; one that begins with _ is for screen readers only. */
void html_table(struct buf *page, const char *caption, const char *titles);
void html_table_end(struct buf *page);
/* Begins a cell, to be filled by html_text and the like. Classes: n (number), w (no wrapping),
 * wide, id, bad. On a narrow screen, the cell of class lead comes first with that of class state
 * beside it, minor is hidden, and n and named show their title. */
void html_cell(struct buf *page, const char *title, const char *class);

#endif
