#include "logins.h"

#include "common/digest.h"
#include "common/encode.h"

#include <string.h>
#include <unistd.h>

#define USERS "users"

enum { LINE_BYTES = 256, PASSWORD_BYTES = 16 };

/* Even on loopback the dashboard needs a login: other users and a tunnel can reach it. */
static enum status generate(const struct state *state, struct buf *password)
{
    unsigned char digest[DIGEST_MAX];
    SCOPED(buf) users = SECRET_BUF(LINE_BYTES);
    enum status status;

    TRY(state_secret(state, "password", "", PASSWORD_BYTES, password));
    password->data[strcspn(password->data, "\r\n")] = '\0';
    status = digest_plain(DIGEST_SHA1, password->data, strlen(password->data), digest);
    if (status != ST_OK)
        return cmd_fail(status, "cannot hash the dashboard's password");
    buf_text(&users, LOGINS_ADMIN ":{SHA}");
    encode(ENCODE_BASE64, digest, digest_len(DIGEST_SHA1), &users);
    buf_text(&users, "\n");
    return state_write(state, USERS, &users);
}

static enum status copy(const struct state *state, const char *path)
{
    SCOPED(buf) users = {0};

    TRY(cmd_read(path, &users));
    return state_write(state, USERS, &users);
}

/* A name such as /dev/stdin means another file in each process. */
static bool web_server_can_open(const struct state *state, const char *path)
{
    if (strncmp(path, "/dev/", strlen("/dev/")) == 0 ||
        strncmp(path, "/proc/", strlen("/proc/")) == 0)
        return false;
    return state->user[0] == '\0' ? access(path, R_OK) == 0 : user_can_read(state->user, path);
}

enum status logins_prepare(const struct state *state, struct logins *logins, const char *path)
{
    char absolute[CONF_PATH_MAX];

    if (path == NULL)
        return generate(state, &logins->password);
    if (stat(path, &logins->seen) != 0 || !S_ISREG(logins->seen.st_mode))
        return copy(state, path); /* a pipe can be read only once */
    TRY(state_absolute(path, absolute));
    if (web_server_can_open(state, absolute))
        return state_link(state, USERS, absolute);
    logins->copied = path;
    return copy(state, path);
}

static bool is_unchanged(const struct stat *a, const struct stat *b)
{
    return a->st_ino == b->st_ino && a->st_size == b->st_size &&
           a->st_ctim.tv_sec == b->st_ctim.tv_sec && a->st_ctim.tv_nsec == b->st_ctim.tv_nsec;
}

void logins_refresh(const struct state *state, struct logins *logins)
{
    char users[STATE_PATH_MAX];
    struct stat now;

    if (logins->copied == NULL)
        return;
    if (stat(logins->copied, &now) != 0)
        now = (struct stat){0};
    if (is_unchanged(&now, &logins->seen))
        return;
    logins->seen = now;
    if (copy(state, logins->copied) != ST_OK)
        unlink(state_path(state, USERS, users));
}
