/* process.h: finds and starts the programs that serve runs. Each process has a session of its own,
 * so that Ctrl-C reaches only serve, and gets a signal if serve is killed. */
#ifndef HOOKONCE_SERVE_PROCESS_H
#define HOOKONCE_SERVE_PROCESS_H

#include "state.h"

#define PROCESS_ARGS_MAX    32
#define PROCESS_SOCKETS_MAX 8

struct process {
    const char *argv[PROCESS_ARGS_MAX + 1]; /* begins with an absolute path; ends with NULL */
    int input, output, errors; /* descriptors; 0: /dev/null, for errors that of serve */
    /* A server runs in the state directory, and holds the servers' lock. */
    bool server;
    int orphan_signal; /* 0: SIGTERM */
    /* Listening sockets, which are passed as systemd passes them. */
    int sockets[PROCESS_SOCKETS_MAX], socket_count;
};

/* Looks for a program in directories that are separated by colons, or NULL. */
bool process_find(const char *name, const char *directories, char path[CONF_PATH_MAX]) MUST_CHECK;
/* Returns the process id, or 0 after reporting a failure. */
pid_t process_start(const struct state *state, const struct process *process) MUST_CHECK;
/* Runs a process to its end. Returns whether it succeeded. */
bool process_run(const struct state *state, const struct process *process) MUST_CHECK;

#endif
