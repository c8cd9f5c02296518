/* state.h: the state directory of serve, and the user that its parts run as. The directory and its
 * files belong to whoever runs serve. If that is root, the parts get an unprivileged user, who can
 * read the files and owns only the subdirectories. All functions report their failures. */
#ifndef HOOKONCE_SERVE_STATE_H
#define HOOKONCE_SERVE_STATE_H

#include "cli/cmd.h"
#include "common/user.h"

#include <sys/types.h>

#define STATE_DIRECTORY_MAX                                                                        \
    85 /* leaves room for the sockets, whose paths have 107 bytes at most                          \
        */
#define STATE_PATH_MAX 160

struct state {
    char directory[STATE_DIRECTORY_MAX];
    char user[USER_NAME_MAX]; /* "": the parts run as this process does */
    uid_t uid;
    gid_t gid;
    int record_fd; /* for serving_publish */
    /* A lock that the servers inherit. It outlasts a killed serve until they have ended too. */
    int servers_fd;
};

/* Creates the directory, unless it exists. config is the user's own configuration, or NULL. */
enum status state_create(struct state *state, const char *directory, const char *config);
/* Records the project that owns the directory. Sets *lost if another was faster. */
enum status state_claim(const struct state *state, const char *project, bool *lost);
/* Locks the directory for the life of the process. ST_REFUSED: a stop was requested meanwhile. */
enum status state_open(struct state *state);
/* Writes the path of a file in the directory. Returns path. */
const char *state_path(const struct state *state, const char *name, char path[STATE_PATH_MAX]);
/* Replaces a file in one step. */
enum status state_write(const struct state *state, const char *name, const struct buf *content);
/* Replaces a file with a symbolic link. */
enum status state_link(const struct state *state, const char *name, const char *target);
/* Makes a path absolute, for the servers that run in the directory. Links are not resolved, because
 * a file may be replaced by changing one. */
enum status state_absolute(const char *path, char out[CONF_PATH_MAX]);
/* Creates a subdirectory for the parts, unless it exists. */
enum status state_subdirectory(const struct state *state, const char *name);
/* Reads a file. If there is none, first creates it from a prefix and up to 32 random bytes in hex.
 * The caller wipes out. */
enum status state_secret(const struct state *state, const char *name, const char *prefix,
                         size_t bytes, struct buf *out);

#endif
