/* shared_file.h: the files in which the processes of one user keep statistics that are not in the
 * database yet. They are in the runtime directory (common/runtime_dir.h). */
#ifndef HOOKONCE_STATS_SHARED_FILE_H
#define HOOKONCE_STATS_SHARED_FILE_H

#include "common/compiler.h"
#include "common/runtime_dir.h"

#include <stddef.h>

/* Writes the path of a file that belongs to a configuration file, which need not exist. kind: a
 * word that begins the name. salt: tells apart sites that share the configuration file; may be "".
 * Returns false if there is no runtime directory. */
bool shared_file_name(const char *kind, const char *conf_path, const char *salt,
                      char path[RUNTIME_DIR_MAX]) MUST_CHECK;

/* How often to try a lock, about every 2.5 ms. */
enum lock_tries {
    LOCK_BRIEFLY = 20,
    LOCK_PATIENTLY = 2000 /* for a process that holds the only record of a lost event */
};

/* Opens and locks a file. Returns -1 if there is no file, or if it stays locked: a stopped process
 * must not block the others. */
int shared_file_open(const char *path, bool create, enum lock_tries tries) MUST_CHECK;

/* Return whether all of the bytes were read or written. */
bool shared_file_read(int fd, void *to, size_t len) MUST_CHECK;
bool shared_file_write(int fd, const void *from, size_t len) MUST_CHECK;

/* Ends a text in a record that was read from such a file. */
#define TERMINATE(text) ((text)[sizeof(text) - 1] = '\0')

#endif
