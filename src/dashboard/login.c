#include "login.h"

#include "common/encode.h"
#include "common/htpasswd.h"
#include "common/log.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define VARIABLE "HOOKONCE_USERS"
#define GUIDE                                                                                      \
    "see the dashboard guide (guides/dashboard.md, or src/doc/dashboard.md in the source tree)."

static const struct login_refusal no_login = {
    403,
    "The web server did not authenticate this request (REMOTE_USER is not set). Require a login for this URL: " GUIDE};
static const struct login_refusal wrong_login = {
    401,
    "Log in with the dashboard's own name and password. To use another login or single sign-on instead, " GUIDE};
static const struct login_refusal unreadable = {
    500, "The dashboard cannot read its password file, which " VARIABLE " names: " GUIDE};

static bool ends_with(const char *text, const char *end)
{
    return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

/* Returns the password file that the web server names, or NULL. In lighttpd any site can replace
 * the whole list of variables, so there the name comes with the backend, as its docroot. */
static const char *named_file(const struct http_request *request)
{
    const char *root = http_param_or_empty(request, "DOCUMENT_ROOT");
    const char *path = http_param(request, VARIABLE);

    if (strncmp(root, VARIABLE "=", strlen(VARIABLE "=")) == 0)
        return root + strlen(VARIABLE "=");
    if (path == NULL)
        path = getenv(VARIABLE);
    return path != NULL && *path != '\0' ? path : NULL;
}

/* suEXEC passes no such variable, so on shared hosting the .htaccess beside the program names the
 * file. Its last AuthUserFile counts. Returns NULL unless that is hookonce's: a control panel may
 * have replaced the login. */
static const char *htaccess_file(const struct http_request *request, char path[PATH_MAX])
{
    const char *program = http_param_or_empty(request, "SCRIPT_FILENAME");
    char line[PATH_MAX];
    FILE *file;

    if (*program != '/')
        return NULL;
    snprintf(line, sizeof(line), "%.*s/.htaccess", (int)(strrchr(program, '/') - program), program);
    file = fopen(line, "re");
    if (file == NULL)
        return NULL;
    path[0] = '\0';
    while (fgets(line, sizeof(line), file) != NULL) {
        const char *at = line + strspn(line, " \t");

        if (strncasecmp(at, "AuthUserFile", strlen("AuthUserFile")) != 0)
            continue;
        at += strlen("AuthUserFile");
        at += strspn(at, " \t\"");
        snprintf(path, PATH_MAX, "%.*s", (int)strcspn(at, "\"\r\n"), at);
    }
    fclose(file);
    return ends_with(path, "hookonce.users") && access(path, R_OK) == 0 ? path : NULL;
}

/* Returns the encoded name and password of HTTP Basic authentication, or NULL. */
static const char *basic_credentials(const struct http_request *request)
{
    const char *header = http_header(request, "Authorization");

    if (header == NULL || strncasecmp(header, "Basic ", strlen("Basic ")) != 0)
        return NULL;
    header += strlen("Basic ");
    return header + strspn(header, " ");
}

static const struct login_refusal *check_password(const char *path, const char *credentials,
                                                  struct login *login)
{
    const struct login_refusal *refusal = &wrong_login;
    char pair[LOGIN_MAX] = "", *password = NULL;
    FILE *file = fopen(path, "re");
    size_t len;

    if (file == NULL) {
        log_say("cannot read the dashboard's password file %s: %s", path, strerror(errno));
        return &unreadable;
    }
    if (credentials != NULL &&
        decode(ENCODE_BASE64, credentials, strlen(credentials), (unsigned char *)pair,
               sizeof(pair) - 1, &len) &&
        strlen(pair) == len)
        password = strchr(pair, ':');
    if (password != NULL)
        *password++ = '\0';
    if (password != NULL && htpasswd_accepts(file, pair, password)) {
        snprintf(login->name, sizeof(login->name), "%s", pair);
        refusal = NULL;
    }
    explicit_bzero(pair, sizeof(pair));
    fclose(file);
    return refusal;
}

static const struct login_refusal *trust_server(const struct http_request *request,
                                                struct login *login)
{
    snprintf(login->name, sizeof(login->name), "%s", http_param_or_empty(request, "REMOTE_USER"));
    return login->name[0] == '\0' ? &no_login : NULL;
}

const struct login_refusal *login_check(const struct http_request *request, struct login *login)
{
    char room[PATH_MAX];
    const char *named = named_file(request), *credentials = basic_credentials(request);
    const char *path = named != NULL ? named : htaccess_file(request, room);
    const struct login_refusal *refusal;

    /* An .htaccess cannot make every host pass the password on. */
    if (named != NULL || (path != NULL && credentials != NULL))
        refusal = check_password(path, credentials, login);
    else
        refusal = trust_server(request, login);
    login->owns_account = refusal == NULL && path != NULL && ends_with(path, "/.hookonce.users") &&
                          strcmp(login->name, "admin") == 0;
    return refusal;
}
