/* The file has two lines: the two times, and the error. */
#include "admin/backup_state.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static bool parse(FILE *file, struct backup_state *state)
{
    char times[64];

    if (fgets(times, sizeof(times), file) == NULL ||
        sscanf(times, "%12" SCNd64 " %12" SCNd64, &state->enabled_at, &state->dumped_at) != 2 ||
        fgets(state->error, sizeof(state->error), file) == NULL)
        return false;
    state->error[strcspn(state->error, "\n")] = '\0';
    return true;
}

bool backup_state_load(struct backup_state *state)
{
    FILE *file = fopen(BACKUP_STATE, "re");

    *state = (struct backup_state){0};
    if (file == NULL && errno == ENOENT)
        return false;
    if (file == NULL || !parse(file, state))
        *state = (struct backup_state){.error = BACKUP_STATE " cannot be read"};
    if (file != NULL)
        fclose(file);
    return true;
}

bool backup_state_save(const struct backup_state *state)
{
    FILE *file = fopen(BACKUP_STATE ".new", "we");
    bool written;

    if (file == NULL)
        return false;
    fprintf(file, "%" PRId64 " %" PRId64 "\n%s\n", state->enabled_at, state->dumped_at,
            state->error);
    written = fflush(file) == 0 && fsync(fileno(file)) == 0;
    return fclose(file) == 0 && written && rename(BACKUP_STATE ".new", BACKUP_STATE) == 0;
}
