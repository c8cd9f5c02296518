/* setup.h: the steps of hookonce setup. Each step keeps what exists, so that setup can be repeated.
 * In a dry run, a step only prints what it would change. */
#ifndef HOOKONCE_SETUP_H
#define HOOKONCE_SETUP_H

#include "common/buf.h"
#include "common/compiler.h"
#include "common/status.h"
#include "common/user.h"
#include "conf/conf.h"
#include "conf/preset.h"
#include "postgres/db.h"
#include "snippet.h"
#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

#define SETUP_USER         "hookonce" /* the default user of the programs, and its role */
#define SETUP_DRAIN        "20s"      /* the value of drain for a forward without a daemon */
#define SETUP_TEMPORARY    ".setup~"  /* ends the names of setup's own files, unlike a draft's */
#define SETUP_SCHEMA_MAX   64
#define SETUP_PACKAGES_MAX 64
#define SETUP_MESSAGE_MAX  (2 * CONF_PATH_MAX)

#define SETUP_DROP_INS      "/etc/systemd/system/hookonce-.service.d"
#define SETUP_ENABLE_TARGET "systemctl enable --now hookonce.target"
#define SETUP_ADD_DASHBOARD                                                                        \
    "systemctl add-wants hookonce.target hookonce-page.socket hookonce-page@1 hookonce-page@2"

#define SETUP_INIT_SCRIPT "/etc/init.d/hookonce"
#define SETUP_CRON_FILE   "/etc/cron.d/hookonce"
#define SETUP_ADD_SCRIPT  "update-rc.d hookonce defaults"

/* How the programs are started. */
enum setup_way {
    WAY_SERVICES,   /* as FastCGI, by systemd's units or the init script */
    WAY_SUPERVISOR, /* as FastCGI, by the administrator's own supervisor (supervisor.h) */
    WAY_CGI,        /* as plain CGI by the web server, while cron does the periodic work */
};

/* What has decided that. */
enum setup_choice {
    CHOICE_NONE,   /* the host: the way stays as it is, and so do the snippets */
    CHOICE_FIRST,  /* --cgi or --fastcgi, for a new installation */
    CHOICE_SWITCH, /* the same with --start for an existing one, which may be half switched */
};

struct setup {
    bool dry;
    bool repeats;       /* the configuration exists, so only changes and open steps are printed */
    bool start;         /* also start the services */
    bool root;          /* for the whole host: also creates a user, a role and a database */
    const char *user;   /* the user that the programs run as */
    bool user_given;    /* by --user */
    const char *conf;   /* the configuration's path */
    bool named;         /* the programs read conf only if HOOKONCE_CONF names it */
    enum setup_way way; /* once setup has finished */
    enum setup_choice choice;
    char web_user[USER_NAME_MAX]; /* the web server's user, if that choice needs it; else "" */
    const char *name;             /* the endpoint's name; NULL: no endpoint is set up */
    const char *path;
    const char *forward;                  /* the application's URL; NULL: none */
    bool once;                            /* the application confirms forwards */
    const char *rule;                     /* the value for that key; NULL: none was given */
    bool drains;                          /* drain is to be added to the configuration */
    bool keeps_ledger;                    /* the new endpoint continues an old ledger */
    const struct preset *provider;        /* NULL: none was asked for */
    const struct conf_endpoint *existing; /* to extend; NULL: the endpoint is new */
    const char *database; /* a connection string; NULL: as in the existing configuration */
    const char *schema;   /* NULL: the same, or none */
    const struct web_server *server;     /* NULL: none */
    const char *login;                   /* for the dashboard; NULL: no dashboard */
    struct buf secret;                   /* empty: keep the existing file */
    struct snippet responder, dashboard; /* the caller releases their texts */
};

/* Print what was created or changed (in a dry run: what would be), and what already existed. */
void setup_created(const struct setup *s, const char *format, ...) PRINTF_LIKE(2, 3);
void setup_changed(const struct setup *s, const char *format, ...) PRINTF_LIKE(2, 3);
void setup_kept(const char *format, ...) PRINTF_LIKE(1, 2);
/* Like setup_kept, for a part that the options do not name. A repeated setup leaves it out. */
void setup_found(const struct setup *s, const char *format, ...) PRINTF_LIKE(2, 3);
/* Prints a line in the same layout, with another first word. */
void setup_report(const char *mark, const char *format, ...) PRINTF_LIKE(2, 3);
/* Prints the beginning of a step that is left to the user, and before the first one a heading.
 * *steps counts them. */
void setup_step(int *steps, const char *format, ...) PRINTF_LIKE(2, 3);

/* Runs a program, without a shell. ST_REFUSED: it failed. */
enum status setup_run_program(const char *const *argv);
/* Runs hookonce doctor. A repeated setup leaves out the checks that pass. ST_REFUSED: one failed.
 */
enum status setup_run_doctor(const struct setup *s);

/* Creates the system user that the programs run as, unless it exists. */
enum status setup_user(const struct setup *s);
/* Returns whether that user is the one for whom SINK_SERVICE_HOME is meant. */
bool setup_is_service_user(const struct setup *s) MUST_CHECK;
/* Creates that directory for the service's user, unless it exists. Only warns if it cannot. */
void setup_home(const struct setup *s);

/* Decides the way, by the options or else as the installation has it. */
enum status setup_choose_way(struct setup *s, bool cgi, bool fastcgi);
/* Returns whether this run sets plain CGI up, as opposed to extending a site that has it. */
bool setup_begins_cgi(const struct setup *s) MUST_CHECK;
/* Once s->server is known: checks that it suits that decision, and changes s->user to suit it. */
enum status setup_fit_way(struct setup *s);
/* Under systemd, these turn the jobs of the cron file on, and off in favour of the units. */
enum status setup_jobs_to_cron(const struct setup *s);
enum status setup_jobs_to_units(const struct setup *s);

/* Returns the endpoint's preset, or preset_custom if it has none. */
const struct preset *setup_preset_of(const struct conf_endpoint *e) MUST_CHECK;
/* Selects an endpoint of the existing configuration to be extended. */
enum status setup_use_endpoint(struct setup *s, const struct conf_endpoint *e);
/* Selects the endpoint on s->path, if there is one. Rejects input that would change a different
 * endpoint than it describes. named: the user chose s->name. */
enum status setup_match_endpoint(struct setup *s, const struct conf *conf, bool named);
/* Returns the preset's lines that the user must complete, or "". With a rule, url is not among
 * them, because it is the route's. */
const char *setup_lines_to_complete(const struct setup *s) MUST_CHECK;
/* Returns whether the endpoint has a secret already, in setup's file or elsewhere. */
bool setup_has_secret(const struct setup *s) MUST_CHECK;

/* Fails if the existing endpoint could not use the given secret. */
enum status setup_check_secret(const struct setup *s);
/* Return whether the input has a secret, or a forward's URL, that the existing endpoint lacks. */
bool setup_has_new_secret(const struct setup *s) MUST_CHECK;
bool setup_has_new_url(const struct setup *s) MUST_CHECK;

struct command;
struct setup_second {
    char name[CONF_NAME_MAX + 1], path[CONF_PATH_MAX];
};
/* Returns whether the user may have meant another endpoint than the existing one that would be
 * changed. */
bool setup_is_ambiguous(const struct command *c, const struct setup *s,
                        const struct conf *conf) MUST_CHECK;
/* Names what the existing endpoint would get anew, such as "secret". */
const char *setup_replaced_text(const struct setup *s) MUST_CHECK;
/* Finds an unused name and path for an endpoint beside the existing one. */
void setup_suggest_second(const struct setup *s, const struct conf *conf,
                          struct setup_second *second);
/* Prints the commands that change the endpoint and that add one. Returns ST_USAGE. */
enum status setup_print_choices(const struct command *c, const struct setup *s,
                                const struct conf *conf);

/* Reads the existing configuration, which the caller frees. Leaves *conf alone if there is none. */
enum status setup_load_conf(const struct setup *s, struct conf **conf);
/* Writes the secret and the configuration. Writes no configuration that hookonce could not read. */
enum status setup_files(const struct setup *s);

/* Writes the path of a file beside the configuration, with a suffix in place of "conf". */
void setup_path_beside(const struct setup *s, const char *suffix, char path[CONF_PATH_MAX]);
/* Writes the path of the endpoint's secret, which is such a file. */
void setup_secret_path(const struct setup *s, char path[CONF_PATH_MAX]);
/* Finds the secret's file to write, so that a symbolic link is kept. */
enum status setup_follow_link(const char *path, char target[PATH_MAX]);
/* Copies a secret's file that is about to be replaced to NAME.old-N.secret, and says so. */
enum status setup_keep_old_secret(const struct setup *s, const char *path);
/* Returns the length of a text's first lines, which end in LF, CRLF or CR. */
size_t setup_lines_length(const char *text, int lines) MUST_CHECK;
/* Inserts a global key at the top of the configuration, below a first line that is a comment. */
enum status setup_add_global(const struct setup *s, const char *key, const char *value);

/* Generates the key application_secret, if the input has a forward that would use it. */
enum status setup_application_secret(const struct setup *s);

/* Adds the key drain to the configuration. */
enum status setup_drain(const struct setup *s);
/* Removes that line again, if it still has setup's value. */
enum status setup_remove_drain(const struct setup *s);
/* Sends the log to syslog, because a web server loses most of what a CGI program logs. */
enum status setup_syslog(const struct setup *s);

/* Chooses a separate schema for a new inbox if the database has other tables, and the session names
 * no schema. chosen is "" otherwise, and after a warning that the role may not create one. */
enum status setup_choose_schema(struct db *db, char chosen[SETUP_SCHEMA_MAX]);
/* Adds the key schema to the existing configuration. */
enum status setup_add_schema(const struct setup *s, const char *schema);
/* Prints that the configuration has got the chosen schema, and why. */
void setup_print_schema(const struct setup *s, const char *schema);

/* Warns of each application's role whose pg_dump fails, because it cannot read the inbox. */
enum status setup_warn_of_dump(struct db *db);

/* Fails if the input names another database or schema than conf, which may be NULL. */
enum status setup_check_database(const struct setup *s, const struct conf *conf);

/* What setup_database has decided from the database. */
struct setup_inbox {
    char schema[SETUP_SCHEMA_MAX]; /* from setup_choose_schema; "": none */
    bool keeps_ledger;             /* as in struct setup */
};
/* Creates the tables and, for root on a local server, also the role, the database and the
 * privileges. Uses the database of conf, or of s if conf is NULL. */
enum status setup_database(const struct setup *s, const struct conf *conf,
                           struct setup_inbox *inbox);

/* After a change to plain CGI: tells the health check that the services have stopped for good. */
enum status setup_retire_daemons(const struct setup *s, const struct conf *conf);
/* After a change to FastCGI: takes the privileges of hookonce's role from the web server's. */
enum status setup_release_web_role(const struct setup *s, const struct conf *conf);

/* For root and a new configuration. The first fails if s->database names a file by a path that
 * leads the services elsewhere, and the second if s->user cannot connect with it. */
enum status setup_check_paths(const struct setup *s);
enum status setup_check_access(const struct setup *s);

/* Returns whether the database is on a local server that runs, but does not start at boot. */
bool setup_database_is_disabled(const struct setup *s, const struct conf *conf) MUST_CHECK;
/* Returns whether a dispatcher runs as a daemon for the existing configuration. */
bool setup_has_dispatcher(const struct setup *s, const struct conf *conf) MUST_CHECK;
/* Checks that the database server responds, so that no secret is typed in vain. Root starts a local
 * server that was installed but never enabled. */
enum status setup_reach_database(const struct setup *s, const struct conf *conf);

/* Adds s->login to WEB_USERS with a generated password, which it prints. */
enum status setup_login(const struct setup *s);
/* Makes s->login the dashboard's operator, unless the configuration names operators. */
enum status setup_operator(const struct setup *s);

/* Prepares the web server's snippets with the URLs of all endpoints, and writes nothing. Fails if
 * hookonce would shadow a site's route, or forward to itself. */
enum status setup_claim_urls(struct setup *s, const struct conf *conf);
/* Returns whether the snippet passes the path to the responder. */
bool setup_routes(const struct setup *s, const char *path) MUST_CHECK;
/* Returns whether the server uses the snippet, because it is enabled or a site includes it. */
bool setup_is_in_use(const struct setup *s, const struct snippet *snippet) MUST_CHECK;
const char *setup_dashboard_path(const struct setup *s) MUST_CHECK;
/* Writes the web server's snippets, if it has a directory for them. */
enum status setup_web(const struct setup *s);

/* Writes the group that the web server runs as, or WEB_GROUP if that is unknown, and returns it. */
const char *setup_web_group(const struct setup *s, char name[USER_NAME_MAX]);
/* Under systemd, gives the sockets and the logins to the web server's group. */
enum status setup_socket_group(const struct setup *s);
/* Returns whether a socket is open with another group than its unit now names. */
bool setup_sockets_are_outdated(void) MUST_CHECK;
/* Returns whether a socket's unit has failed, and writes a message with the fix. */
bool setup_find_failed_socket(char message[SETUP_MESSAGE_MAX]) MUST_CHECK;

/* Returns whether an init script and cron take the place of the systemd units. */
bool setup_uses_scripts(const struct setup *s) MUST_CHECK;
/* Returns whether cron does the periodic work: with those scripts, or under plain CGI. */
bool setup_uses_cron(const struct setup *s) MUST_CHECK;
/* Returns whether packages that those need are missing, and writes their names. */
bool setup_lacks_packages(const struct setup *s, char names[SETUP_PACKAGES_MAX]) MUST_CHECK;
/* Writes the init script and the cron jobs, unless they exist. With the run scripts, writes only
 * the cron jobs that those leave undone. Plain CGI has no init script. */
enum status setup_scripts(const struct setup *s);
/* Returns whether the administrator's supervisor runs hookonce with the shipped run scripts. */
bool setup_uses_run_scripts(const struct setup *s) MUST_CHECK;
/* Replaces the previous user with s->user in the init script and the cron jobs. */
enum status setup_rename_user(const struct setup *s, const char *previous);

/* Returns whether --user names another user than the installation has, and writes that one. */
bool setup_previous_user(const struct setup *s, char name[USER_NAME_MAX]) MUST_CHECK;
/* Fails if the services cannot move to s->user. Call it before that user is created. */
enum status setup_check_new_user(const struct setup *s);
/* Fails if s->user would lack a secret or the database after a move. Changes nothing. */
enum status setup_check_move(const struct setup *s, const struct conf *conf, const char *previous);
/* Gives the previous user's files and state to s->user. Only responders and the
 * dashboard may run meanwhile: they keep the configuration that they have read. */
enum status setup_move(const struct setup *s, const struct conf *conf, const char *previous);
/* Gives s->user the files that the previous user's responders have spooled during the move. */
enum status setup_move_again(const struct setup *s, const struct conf *conf, const char *previous);
/* Checks and makes the move that --user asks for, if any, for run scripts that are stopped. */
enum status setup_move_supervised(const struct setup *s, const struct conf *conf);

/* Returns why setup cannot manage the services, as what it needs, such as "root"; NULL: it can. */
const char *setup_start_obstacle(const struct setup *s) MUST_CHECK;
/* Starts the services, tests and reloads the web server, and runs doctor. */
enum status setup_start(const struct setup *s);
/* Gives the user of --user to systemd's units, if there are any, and starts or stops none. A timer,
 * such as that of reconcile, may be enabled beside the run scripts or plain CGI. */
enum status setup_name_user_in_units(const struct setup *s);

/* Returns the command that enables the web server's modules for the snippets, or NULL. */
const char *setup_modules_command(const struct setup *s) MUST_CHECK;
/* Prints how to enable the web server's snippets. */
void setup_print_enabling(const struct setup *s);
/* Prints the steps of a usable endpoint that declares a rule. steps: as for setup_step. */
void setup_print_rule_steps(const struct setup *s, const struct conf *conf,
                            const struct conf_endpoint *e, int *steps);
/* Prints the remaining steps. conf: from setup_load_conf. */
void setup_print_next_steps(const struct setup *s, const struct conf *conf);

/* Returns whether others than this user may be in its group, which must then not read its files. */
bool setup_group_is_shared(const struct setup *s, const char *user) MUST_CHECK;

/* These write a file atomically, and report failures. A file that exists keeps its owner, group and
 * mode. */

/* A new file gets this mode and group; -1 is the process's. Its directory may be missing. */
enum status setup_write(const struct setup *s, const char *path, const struct buf *text,
                        gid_t group, mode_t mode);
/* A new file is world-readable. */
enum status setup_write_public(const struct setup *s, const char *path, const struct buf *text);
/* Writes the configuration, which keeps its readers. A new one is private to s->user. */
enum status setup_write_conf(const struct setup *s, const struct buf *text);
/* The file gets the readers of model, or else of the configuration, but is never world-readable. */
enum status setup_write_secret(const struct setup *s, const char *path, const char *model,
                               const struct buf *text);

#endif
