#include "cli/named_files.h"

#include "common/fd.h"
#include "common/user.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define SOCKET_VARIABLE "HOOKONCE_FILES_FD" /* tells the restarted program of its helper */

static struct named_files named;
static int helper = -1; /* the socket to it */

/* Which files are named. */

enum operation { READ, CREATE, COMPLETE, DISCARD };

/* Returns whether path is such a name. NULL asks whether there is any. */
static bool is_path(const char *name, const char *path)
{
    return name != NULL && strcmp(name, "-") != 0 && (path == NULL || strcmp(name, path) == 0);
}

static bool is_named(const char *path, enum operation op)
{
    if (op == CREATE)
        return is_path(named.output, path);
    for (int i = 0; i < named.count; i++) {
        if (is_path(named.arguments[i], path))
            return true;
    }
    return is_path(named.secret, path) || is_path(named.url, path);
}

void named_files_declare(const struct named_files *files)
{
    named = *files;
}

/* The work, in the helper or in the command itself. */

static bool create_partial(struct named_output *out)
{
    snprintf(out->partial, sizeof(out->partial), "%.*s.partial-XXXXXX", PATH_MAX, out->path);
    out->fd = mkstemp(out->partial);
    return out->fd >= 0;
}

static bool finish_partial(const struct named_output *out, bool is_complete)
{
    int cause;

    if (is_complete && fsync(out->fd) == 0 && rename(out->partial, out->path) == 0)
        return true;
    cause = errno;
    unlink(out->partial);
    errno = cause;
    return !is_complete;
}

/* The protocol. A request is an operation and a path. A reply is a value of errno, and after a
 * successful READ or CREATE a descriptor. */

struct request {
    enum operation operation;
    char path[PATH_MAX];
};

union descriptor_space {
    struct cmsghdr header;
    char bytes[CMSG_SPACE(sizeof(int))];
};

static void send_reply(int socket, int error, int fd)
{
    union descriptor_space space = {.bytes = {0}};
    struct iovec data = {&error, sizeof(error)};
    struct msghdr message = {.msg_iov = &data, .msg_iovlen = 1};

    if (fd >= 0) {
        message.msg_control = &space;
        message.msg_controllen = sizeof(space.bytes);
        space.header.cmsg_level = SOL_SOCKET;
        space.header.cmsg_type = SCM_RIGHTS;
        space.header.cmsg_len = CMSG_LEN(sizeof(fd));
        memcpy(CMSG_DATA(&space.header), &fd, sizeof(fd));
    }
    sendmsg(socket, &message, MSG_NOSIGNAL);
}

/* Returns false and sets errno on a failure. Sets *fd if the reply has a descriptor. */
static bool ask_helper(enum operation operation, const char *path, int *fd)
{
    struct request request = {.operation = operation};
    union descriptor_space space = {.bytes = {0}};
    int error = EPIPE;
    struct iovec data = {&error, sizeof(error)};
    struct msghdr message = {.msg_iov = &data,
                             .msg_iovlen = 1,
                             .msg_control = &space,
                             .msg_controllen = sizeof(space.bytes)};
    ssize_t got;

    snprintf(request.path, sizeof(request.path), "%s", path);
    if (send(helper, &request, sizeof(request), MSG_NOSIGNAL) < 0)
        return false;
    do
        got = recvmsg(helper, &message, MSG_CMSG_CLOEXEC);
    while (got < 0 && errno == EINTR);
    if (got > 0 && CMSG_FIRSTHDR(&message) != NULL)
        memcpy(fd, CMSG_DATA(&space.header), sizeof(*fd));
    errno = error;
    return error == 0;
}

/* The helper. */

/* The user as whom the command goes on; root if it stays what it is. */
struct service {
    uid_t uid;
    gid_t gid;
};

static bool can_replace_entries(const struct stat *file, struct service service)
{
    if (file->st_uid == service.uid)
        return true;
    if (!S_ISDIR(file->st_mode) || (file->st_mode & S_ISVTX) != 0)
        return false;
    return (file->st_mode & S_IWOTH) != 0 ||
           (file->st_gid == service.gid && (file->st_mode & S_IWGRP) != 0);
}

/* In a directory such as /tmp, only its owner can replace a file. */
static bool is_kept_by_owner(const char *path)
{
    char copy[PATH_MAX];
    struct stat file, directory;

    snprintf(copy, sizeof(copy), "%s", path);
    return geteuid() != 0 && lstat(path, &file) == 0 && file.st_uid != geteuid() &&
           stat(dirname(copy), &directory) == 0 && (directory.st_mode & S_ISVTX) != 0 &&
           directory.st_uid != geteuid();
}

/* Returns 0 if the helper may open a path, or else a value of errno. It refuses a path that the
 * services' user could lead to another file with a symbolic link. The last component of an output
 * is replaced, and never followed. */
static int check_path(const struct request *request, struct service service)
{
    const char *path = request->path;
    char part[PATH_MAX] = ".";
    struct stat file;

    if (!is_named(path, request->operation))
        return EACCES;
    if (request->operation == CREATE && is_kept_by_owner(path))
        return EPERM;
    if (service.uid == 0)
        return 0;
    if (path[0] != '/' && stat(part, &file) == 0 && can_replace_entries(&file, service))
        return EACCES;
    for (size_t len = 0; path[len] != '\0';) {
        len += strspn(path + len, "/");
        len += strcspn(path + len, "/");
        if (path[len] == '\0' && request->operation == CREATE)
            break;
        snprintf(part, sizeof(part), "%.*s", (int)len, path);
        if (lstat(part, &file) != 0)
            return errno;
        if (file.st_uid == service.uid)
            return EACCES;
        if (stat(part, &file) != 0)
            return errno;
        if (can_replace_entries(&file, service))
            return EACCES;
    }
    return 0;
}

static void respond_with_file(int socket, const char *path)
{
    SCOPED_FD fd = open(path, O_RDONLY | O_NOCTTY);

    send_reply(socket, fd >= 0 ? 0 : errno, fd);
}

/* out: the one output that the helper writes. It has a path once it is begun, and a descriptor
 * until it is finished. */
static void respond(int socket, const struct request *request, struct service service,
                    struct named_output *out)
{
    const enum operation op = request->operation;
    int error = op == READ || op == CREATE ? check_path(request, service) : 0;

    if (error != 0) {
        send_reply(socket, error, -1);
    } else if (op == READ) {
        respond_with_file(socket, request->path);
    } else if (op == CREATE && out->path == NULL) {
        out->path = named.output;
        error = create_partial(out) ? 0 : errno;
        send_reply(socket, error, out->fd);
    } else if (op != CREATE && out->fd >= 0) {
        send_reply(socket, finish_partial(out, op == COMPLETE) ? 0 : errno, -1);
        close(out->fd);
        out->fd = -1;
    } else {
        send_reply(socket, EACCES, -1);
    }
}

/* Runs until the command has ended, for whatever reason, and then deletes an unfinished file. */
static void serve(int socket, struct service service)
{
    struct named_output out = {.fd = -1};
    struct request request;

    while (recv(socket, &request, sizeof(request), 0) == (ssize_t)sizeof(request)) {
        request.path[sizeof(request.path) - 1] = '\0';
        respond(socket, &request, service, &out);
    }
    if (out.fd >= 0)
        finish_partial(&out, false);
}

/* A shell that sudo has started is root's, although it still has sudo's variables. */
static bool is_root_shell(void)
{
    const char *started = getenv("SUDO_COMMAND"), *shell, *name;
    char program[PATH_MAX];
    bool found;

    snprintf(program, sizeof(program), "%.*s", started != NULL ? (int)strcspn(started, " ") : 0,
             started != NULL ? started : "");
    name = strrchr(program, '/');
    found = name != NULL && strcmp(name, "/su") == 0;
    while (!found && (shell = getusershell()) != NULL)
        found = strcmp(shell, program) == 0;
    endusershell();
    return found;
}

/* Returns the user who has run this command with sudo; NULL if root itself is the caller. */
static const char *sudo_caller(void)
{
    return is_root_shell() ? NULL : getenv("SUDO_USER");
}

static bool start_helper(struct service service)
{
    const char *caller = sudo_caller();
    int sockets[2];
    pid_t pid;

    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, sockets) != 0)
        return false;
    pid = fork();
    if (pid == 0) {
        close(sockets[0]);
        close(STDOUT_FILENO);
        close(STDERR_FILENO);
        signal(SIGINT, SIG_IGN);
        signal(SIGTERM, SIG_IGN);
        signal(SIGHUP, SIG_IGN);
        if (caller == NULL || user_become(caller))
            serve(sockets[1], service);
        _exit(0);
    }
    close(sockets[1]);
    if (pid > 0)
        helper = sockets[0];
    else
        close(sockets[0]);
    return pid > 0;
}

/* The command. */

bool named_files_hand_over(const char *user)
{
    const struct passwd *entry = getpwnam(user);
    char number[16];

    if (entry == NULL || (!is_named(NULL, READ) && !is_named(NULL, CREATE)))
        return true;
    if (!start_helper((struct service){entry->pw_uid, entry->pw_gid}))
        return false;
    snprintf(number, sizeof(number), "%d", helper);
    return fcntl(helper, F_SETFD, 0) == 0 && setenv(SOCKET_VARIABLE, number, 1) == 0;
}

bool named_files_were_handed_over(void)
{
    const char *number = getenv(SOCKET_VARIABLE);

    if (number != NULL && geteuid() != 0 && fcntl(atoi(number), F_SETFD, FD_CLOEXEC) == 0)
        helper = atoi(number);
    unsetenv(SOCKET_VARIABLE);
    return helper >= 0 && geteuid() != 0;
}

/* Returns whether the command should try itself what the helper has failed to do. */
static bool helper_has_declined(void)
{
    return errno == EACCES || errno == EPERM || errno == EPIPE || errno == ECONNRESET;
}

/* Root can read whatever the caller can, so it needs no helper for that. */
int named_file_open(const char *path)
{
    int fd = -1;

    if (named_files_were_handed_over() && (ask_helper(READ, path, &fd) || !helper_has_declined()))
        return fd;
    return open(path, O_RDONLY | O_CLOEXEC);
}

bool named_output_begin(struct named_output *out, const char *path)
{
    const bool needs_helper = geteuid() == 0 && sudo_caller() != NULL;

    *out = (struct named_output){.fd = -1, .path = path};
    if (needs_helper && !start_helper((struct service){0}))
        return false;
    if (needs_helper || named_files_were_handed_over()) {
        out->by_helper = ask_helper(CREATE, path, &out->fd);
        if (out->by_helper || !helper_has_declined())
            return out->by_helper;
    }
    return create_partial(out);
}

bool named_output_finish(struct named_output *out, bool is_complete)
{
    int none;
    const bool done = out->by_helper ? ask_helper(is_complete ? COMPLETE : DISCARD, "", &none)
                                     : finish_partial(out, is_complete);
    const int cause = errno;

    close(out->fd);
    errno = cause;
    return done;
}
