/* named_files.h: opens and creates the files that a command line names, as the person who typed it.
 * That caller is the user who ran sudo, or else root. The command itself may go on as the services'
 * user (as_user.h), so a helper process keeps the caller's identity. It opens only the named files,
 * and only for what they were named for. If the caller has no permission, the command uses its own.
 * So each file is accessed with the rights that one of the two users had anyway.
 * Without root there is no helper, and these functions simply open the file. */
#ifndef HOOKONCE_NAMED_FILES_H
#define HOOKONCE_NAMED_FILES_H

#include "common/compiler.h"
#include <limits.h>
#include <stdbool.h>

/* A member is NULL if the command line has no such file. */
struct named_files {
    char *const *arguments; /* to read */
    int count;
    const char *secret, *url; /* to read */
    const char *output;
};

/* Remembers the names, which must outlive the other calls. */
void named_files_declare(const struct named_files *files);
/* Call as root just before the program starts again as that user. Returns false on a failure. */
bool named_files_hand_over(const char *user) MUST_CHECK;
/* Returns whether the program has started again in that way, and has a helper. */
bool named_files_were_handed_over(void) MUST_CHECK;

/* Opens a file for reading. Returns the descriptor, or -1 and sets errno. */
int named_file_open(const char *path) MUST_CHECK;

/* A new file with the mode 0600, which gets its name only when it is complete. */
struct named_output {
    int fd;
    const char *path;
    bool by_helper;
    char partial[PATH_MAX + 16];
};

/* Both return false and set errno on a failure. named_output_finish must follow a successful
 * named_output_begin. It closes the file, and deletes it unless it is complete. */
bool named_output_begin(struct named_output *out, const char *path) MUST_CHECK;
bool named_output_finish(struct named_output *out, bool is_complete);

#endif
