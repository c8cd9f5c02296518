/* The file that remembers the last restore. It has one member of struct restore_record on each
 * line. The former database's name comes last, because it may contain line ends. */
#include "restore.h"

#include "common/fd.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define RECORD     BACKUP_STATE_DIR "/restore"
#define NEW_RECORD RECORD ".new"

bool restore_record_load(struct restore_record *record)
{
    FILE *file = fopen(RECORD, "re");
    char finished = '0';
    bool is_whole;

    *record = (struct restore_record){0};
    if (file == NULL)
        return false;
    is_whole = fscanf(file, "%c %63s %63s %63[^\n] %63[^\n]", &finished, record->copy_id,
                      record->copy, record->dump, record->schema) == 5 &&
               fgetc(file) == '\n';
    if (is_whole)
        record->former[fread(record->former, 1, sizeof(record->former) - 1, file)] = '\0';
    record->is_finished = finished == '1';
    fclose(file);
    return is_whole;
}

enum status restore_record_save(const struct restore_record *record)
{
    SCOPED_FD file = open(NEW_RECORD, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    SCOPED_FD directory = open(BACKUP_STATE_DIR, O_RDONLY | O_CLOEXEC);

    if (file < 0 || directory < 0 ||
        dprintf(file, "%d\n%s\n%s\n%s\n%s\n%s", record->is_finished, record->copy_id, record->copy,
                record->dump, record->schema, record->former) < 0 ||
        fsync(file) != 0 || rename(NEW_RECORD, RECORD) != 0 ||
        (fsync(directory) != 0 && errno != EINVAL))
        return backup_fail(ST_IO, RECORD ": %s", strerror(errno));
    return ST_OK;
}
