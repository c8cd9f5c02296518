/* conf_keys.h: the tables of configuration keys and the reading of a file, for the conf modules
 * alone. A module uses only the modules listed before: conf_files.c knows the files; conf_value.c
 * and conf_secret.c read values, conf_types.c reads values by the key's type; conf_keys.c,
 * conf_hmac.c and conf_sink.c have the keys, conf_table.c joins the tables; conf_print.c prints,
 * conf_lines.c reads lines, conf_check.c judges the whole, conf.c calls all. */
#ifndef HOOKONCE_CONF_KEYS_H
#define HOOKONCE_CONF_KEYS_H

#include "conf/conf.h"
#include <stdio.h>
#include <sys/stat.h>

#define CONF_MASK "********" /* printed in the place of a secret */

#define CONF_TOLERANCE_MAX 604800

enum conf_section { CONF_GLOBAL, CONF_ENDPOINT, CONF_SINK, CONF_ALERTS };

/* The section in which a key is set, and the line. */
struct conf_target {
    struct conf *conf;
    struct conf_endpoint *endpoint; /* NULL outside of an endpoint's section */
    struct conf_sink *sink;         /* NULL outside of a sink's section */
    struct conf_alerts *alerts;     /* NULL outside of [alerts] */
    int line;
};

/* How a value is written, and the C type that keeps the value. */
enum conf_type {
    CONF_CUSTOM,  /* read and printed by the row's own functions */
    CONF_SWITCH,  /* on or off: a bool */
    CONF_TIME,    /* 200ms, 5s: an int, of milliseconds; off is 0 where the least is 0 */
    CONF_SECONDS, /* 300, 5m: an int, of seconds */
    CONF_SIZE,    /* 1024, 1K, 1M: a size_t, of bytes */
    CONF_WORD,    /* one of the row's words: an enum or an int */
    CONF_TEXT,    /* any text that the row's check lets pass: a const char * */
    CONF_SECRETS  /* literal, env:NAME or file:PATH, up to eight: a struct conf_secrets */
};

struct conf_word {
    const char *word; /* NULL behind the last; a value's first word is printed */
    int value;
};

/* The endpoints for which a key has a meaning. */
enum conf_scope { OF_ALL, OF_HMAC, OF_STRIPE };

struct conf_key {
    enum conf_section section;
    const char *name;
    enum conf_type type;
    size_t at; /* offset in the section's struct */
    const char
        *default_value; /* the default, written as in the file; NULL: none, or the provider's */
    long min, max;      /* of a time, a number or a size */
    const char *wrong;  /* the message about a bad value, behind the key's name */
    const char *help;   /* what the key is for */
    const char *alias;  /* a second name, accepted as input; NULL: none */
    bool repeats;       /* may be given more than once */
    bool of_spool;      /* has a meaning only with a spool */
    bool of_forward;    /* only for a sink that an endpoint forwards to */
    bool raw;           /* quotation marks around the value belong to the value */
    bool hashes;        /* a # behind a blank belongs to the value, and begins no comment */
    enum conf_scope of; /* for a key of an endpoint */
    const struct conf_word *words;
    /* CONF_TEXT: returns NULL, or what is wrong with a value. */
    const char *(*check)(const char *value);
    /* CONF_CUSTOM: returns NULL when the value was taken, else what is wrong with it. */
    const char *(*set)(struct conf_target *target, const char *value);
    void (*show)(const struct conf_target *target, struct buf *out);
};

#define IN_CONF(field)     offsetof(struct conf, field)
#define IN_ENDPOINT(field) offsetof(struct conf_endpoint, field)
#define IN_SINK(field)     offsetof(struct conf_sink, field)

/* The state while a file is read: the current section and line, and the first mistake of the whole
 * file. */
struct conf_reader {
    FILE *file;
    struct conf_target target;
    const struct conf_lookup *lookup;
    enum conf_section where;
    enum status status;
    char *error;
};

/* Keeps the first mistake of the target's endpoint or sink, else of the whole file. line 0: no
 * line. */
void conf_error(struct conf_reader *r, int line, const char *format, ...) PRINTF_LIKE(3, 4);
/* Notes, for hookonce config and doctor, what is no mistake, but perhaps not what a person meant: a
 * part of a line that does not count, or that unexpectedly belongs to the value. */
void conf_note(struct conf_reader *r, int line, const char *what);
/* Returns whether neither the target nor the whole file has a mistake yet. */
bool conf_reader_ok(const struct conf_reader *r) MUST_CHECK;

/* Reads the lines of a file's text, and changes the text (conf_lines.c). */
void conf_read_lines(struct conf_reader *r, struct buf *text);
/* Adds a sink with the default values, as the target. Returns false without memory or room. */
bool conf_begin_sink(struct conf_reader *r, const char *name) MUST_CHECK;
/* Resolves the key forward, before endpoints and sinks are checked. */
void conf_link_forwards(struct conf_reader *r);
/* Notes that a checked endpoint forwards events that cannot be re-signed. */
void conf_note_unsigned(struct conf_reader *r, const struct conf_endpoint *e);
/* Reads the connection string where the file has env:NAME or file:PATH. */
void conf_resolve_database(struct conf_reader *r);
/* Completes and checks [alerts], also after an error elsewhere. */
void conf_check_alerts(struct conf_reader *r);
/* Sets the keys of each endpoint's preset that the file does not have. */
void conf_apply_presets(struct conf_reader *r);
/* Judges the configuration, fills in what the file left out, and reads the secrets. */
void conf_check(struct conf_reader *r);
/* Reads the texts behind written secrets into a policy; whose and name are for messages. */
void conf_read_secrets(struct conf_reader *r, const char *section_kind, const char *name,
                       const struct conf_secrets *written, struct scheme_policy *policy);

/* Reads the text behind a written secret into room bytes. what: the key's name, for messages.
 * Returns false after a mistake. */
bool conf_resolve(struct conf_reader *r, const char *what, const struct conf_secret *written,
                  char *text, size_t room) MUST_CHECK;
/* Fills in how deliveries are taken and answered, where the file does not say. */
void conf_apply_defaults(struct conf_endpoint *e);
/* Returns whether deliveries cannot be taken without the key api_key. */
bool conf_needs_api_key(const struct conf_endpoint *e) MUST_CHECK;
/* Judges a sink, and reads its secrets. */
void conf_check_sink(struct conf_reader *r, struct conf_sink *sink);

/* Returns the length of a path before a final {secret}; 0: the path does not end with {secret}. */
size_t conf_secret_offset(const char *path) MUST_CHECK;
/* Returns NULL, or what is wrong with the braces in an endpoint's path. */
const char *conf_check_placeholders(const char *path);
/* Compares paths, a final slash aside. */
bool conf_same_path(const char *a, const char *b) MUST_CHECK;
/* Returns whether a path fits an endpoint's, with any segment in place of a placeholder. Points
 * *tenant, unless NULL, at the segment for {tenant}. */
bool conf_path_matches(const char *pattern, const char *path, const char **tenant) MUST_CHECK;

/* Returns whether a key's value has {tenant}. */
bool conf_is_per_tenant(const struct conf_secrets *written) MUST_CHECK;
/* Returns whether a text can be a tenant's name. */
bool conf_is_tenant_name(const char *name) MUST_CHECK;
/* Writes the path of a tenant's file. Returns false unless written is file:PATH with {tenant}, and
 * the result is absolute and not too long. */
bool conf_tenant_file(const char *written, const char *tenant, char path[CONF_PATH_MAX]) MUST_CHECK;
/* Writes the directory of a usable section's tenants, with a final slash. */
void conf_tenant_directory(const struct conf_endpoint *section, char path[CONF_PATH_MAX]);
/* Returns whether a usable section certainly has no such tenant. False if the directory is missing
 * or closed: a 404 would then lose the events of real tenants. */
bool conf_tenant_missing(const struct conf_endpoint *section, const char *name) MUST_CHECK;

/* Reads the only text in a file, in any encoding that charset_plain knows, into room bytes. */
bool conf_read_text(FILE *file, char *text, size_t room) MUST_CHECK;
/* Returns why a file cannot hold a secret; NULL: it can. */
const char *conf_file_problem(const struct stat *st);
/* Checks a secret file without reading it, as conf_endpoint_files_ok does. */
bool conf_secret_file_ok(const char *path, char error[CONF_ERROR_MAX]) MUST_CHECK;

/* Writes the whole path of a file, which may be given as ~/FILE. Returns false when the path is
 * relative or too long. */
bool conf_absolute_path(const char *path, char out[CONF_PATH_MAX]) MUST_CHECK;
/* Notes a file of the configuration before the file is read, for conf_changed. file NULL: the file
 * cannot be opened. */
void conf_track_file(struct conf *conf, const char *path, FILE *file);
void conf_free_files(struct conf *conf);

/* Notes a variable of the configuration for conf_fits. name must live as long as the configuration;
 * value NULL: there is no such variable. */
void conf_track_variable(struct conf *conf, const char *name, const char *value);
void conf_free_variables(struct conf *conf);

/* Adds a copy to a list, and returns the copy; NULL: no memory. */
const char *conf_text_add(struct conf_text **list, const char *text) MUST_CHECK;
/* Wipes and frees a list. */
void conf_texts_free(struct conf_text *list);
/* Returns a copy that is wiped and freed with the configuration; NULL: no memory. */
const char *conf_keep(struct conf *conf, const char *text) MUST_CHECK;
/* Sets *to to a copy of a key's value. Returns NULL, or what is wrong. */
const char *conf_set_text(struct conf_target *target, const char **to, const char *value);
/* Returns whether a value is written as env:NAME or file:PATH. */
bool conf_is_reference(const char *value) MUST_CHECK;

/* Reads a whole number from low to high. units: K, M and G behind the number multiply by powers of
 * 1024. */
bool conf_number(const char *text, long low, long high, bool units, long *out) MUST_CHECK;
/* Returns the bytes of the quotation mark at the beginning of a text, plain or as word processors
 * write; 0: there is none. */
size_t conf_quote_len(const char *text) MUST_CHECK;

/* Sets a key to a value. Returns NULL, or what is wrong with the value and what to do. */
const char *conf_set(const struct conf_key *key, struct conf_target *target, const char *value);
/* Returns the first word for a value, "" if there is none. */
const char *conf_word_of(const struct conf_word *words, int value);
/* Appends a key's value as written in the file; nothing when the key has no value. */
void conf_show(const struct conf_key *key, const struct conf_target *target, struct buf *out);

/* The keys above the first section and of an endpoint (conf_keys.c), of an endpoint's signature
 * (conf_hmac.c) and of a sink (conf_sink.c). */
extern const struct conf_key conf_main_keys[], conf_hmac_keys[], conf_sink_keys[],
    conf_forward_keys[];
extern const size_t conf_main_count, conf_hmac_count, conf_sink_count, conf_forward_count;
/* The keys of a provider's retries (conf_retry.c). */
extern const struct conf_key conf_retry_keys[];
extern const size_t conf_retry_count;
extern const struct conf_key conf_alert_keys[];
extern const size_t conf_alert_count;

/* Returns the n-th key of all tables; NULL behind the last. */
const struct conf_key *conf_key_at(size_t n);
/* Returns the index of a section's key in the tables, in small or capital letters; -1: no such
 * key. */
int conf_key_find(enum conf_section section, const char *name) MUST_CHECK;
/* Returns the key's name or its alias, whichever matches name; NULL: neither does. */
const char *conf_key_spelling(const struct conf_key *key, const char *name) MUST_CHECK;
/* Sets the defaults of a section's keys. Returns false when there is no memory. */
bool conf_set_defaults(enum conf_section section, struct conf_target *target) MUST_CHECK;
/* Returns the line of each key in the target's section; 0: the key is absent. */
int *conf_lines_of(const struct conf_target *target);

#endif
