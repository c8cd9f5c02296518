/* doctor.h: hookonce doctor prints the findings of health.h, and adds the checks that need secrets,
 * this host or the network. Whatever needs only the database and the configuration fails only as a
 * finding: other lines about these merely describe them. A failed line names the fix. */
#ifndef HOOKONCE_DOCTOR_H
#define HOOKONCE_DOCTOR_H

#include "admin/health.h"
#include "command/setup/vhosts.h"
#include "common/compiler.h"
#include "conf/conf.h"
#include "postgres/db.h"
#include <stdbool.h>

enum doctor_result {
    DOCTOR_OK,
    DOCTOR_NOTE,  /* works, but deserves attention */
    DOCTOR_FAILED /* data is lost, rejected or exposed until this is fixed */
};

struct doctor {
    bool json; /* print lines as elements of a JSON array */
    int lines, failed;
    struct conf *plain_conf; /* without secrets, for health */
    struct health health;    /* loaded by doctor_db */
    bool responder_only;     /* the role is a responder's, which may not load health */
    struct vhosts hosts;     /* from doctor_find_hosts; the caller releases them */
    bool has_exact_paths;    /* their server is connected as setup does it */
    bool uses_cgi;           /* the web server runs the responder as plain CGI */
    bool has_cron;           /* cron runs, and has setup's jobs */
};

/* Prints one check's result. Removes control characters, because the text may be untrusted. */
void doctor_report(struct doctor *d, enum doctor_result result, const char *check,
                   const char *format, ...) PRINTF_LIKE(4, 5);
/* Notes a query that failed. If the role should be able to run it, a finding says so. */
void doctor_unchecked(struct doctor *d, const char *check, const struct db *db);
/* Prints a line for each finding. */
void doctor_findings(struct doctor *d);
/* Ends the JSON array. */
void doctor_end(const struct doctor *d);

/* Checks the file, the user who reads it, and the endpoints' secrets. Returns the configuration,
 * which the caller frees, or NULL if unusable. path: as from conf_find. */
struct conf *doctor_conf(struct doctor *d, const char *path) MUST_CHECK;

/* Checks the connection and the server's clock, loads health, and describes the role. Returns a
 * session for the caller to free, or NULL when the tables cannot be read. */
struct db *doctor_db(struct doctor *d, const struct conf *conf) MUST_CHECK;
/* Checks whether the machine's clock follows a time server. */
void doctor_clock(struct doctor *d);

/* Describes the handlers and programs, and checks the API keys. */
void doctor_inbox(struct doctor *d, struct db *db, const struct conf *conf);

/* Checks that the web server runs, and that it and the running services start at boot. Needs
 * systemd or hookonce's init script, and a configuration in /etc. Call it before dropping root:
 * only root can query a systemd that has no D-Bus. */
void doctor_services(struct doctor *d, const char *path);

/* Checks the dashboard's login. user: whom the dashboard runs as; NULL: unknown. Call it after
 * doctor_find_hosts, and before dropping root. */
void doctor_login(struct doctor *d, const char *path, const char *user);

/* Lists the virtual hosts of the configuration's web server. Call it before dropping root. */
void doctor_find_hosts(struct doctor *d, const char *path);
/* Checks that each endpoint is passed on to the responder: at base_url, or by one of those hosts.
 */
void doctor_routes(struct doctor *d, const struct conf *conf);

/* Checks where the spool is placed. */
void doctor_spool(struct doctor *d, const struct conf *conf);

/* Checks the alerts' channels, state directory and schedule. Sends nothing. */
void doctor_alerts(struct doctor *d, const struct conf *conf);

/* Notes a server whose database the daily backup does not dump. */
void doctor_backup(struct doctor *d, const struct conf *conf);

/* Checks whether the sinks of type http can be reached, and stores the forwards' results unless db
 * is NULL. */
void doctor_sinks(struct doctor *d, struct db *db, const struct conf *conf);
/* Notes each forward whose last such test has failed. Sends nothing. */
void doctor_failed_tests(struct doctor *d, struct db *db, const struct conf *conf);
/* Checks the rule that sends the provider's requests for a forward's URL to hookonce. */
void doctor_rule(struct doctor *d, const struct conf_sink *forward, const char *url);
/* Says how to check the rule of each payment gateway's forward. Sends nothing: a route is called
 * only if the operator names it. */
void doctor_unchecked_rules(struct doctor *d, const struct conf *conf);
/* Checks the URL that the provider uses: a route's with doctor_rule, and an endpoint's with a
 * signed test event. */
void doctor_url(struct doctor *d, const struct conf *conf, const char *url);
/* Checks the rule if the URL is the route of an endpoint that declares one, and returns whether it
 * is. Must precede the findings, which would otherwise repeat the previous result. */
bool doctor_declared_rule(struct doctor *d, const struct conf *conf, const char *url) MUST_CHECK;

#endif
