#include "progress.h"

#include <stdio.h>
#include <unistd.h>

enum { SILENT_MS = 700, LINE_MS = 10000 };

static void show(const char *work, int percent, int64_t elapsed_ms)
{
    static int64_t next_line_ms;

    if (elapsed_ms < SILENT_MS)
        return;
    if (isatty(STDERR_FILENO) != 0) {
        fputs("\r\033[K", stderr);
        if (percent < 100)
            fprintf(stderr, "hookonce: %s, %d %% done", work, percent);
    } else if (percent < 100 && elapsed_ms >= next_line_ms) {
        fprintf(stderr, "hookonce: %s, %d %% done\n", work, percent);
        next_line_ms = elapsed_ms + LINE_MS;
    }
}

void progress_of_index(int percent, int64_t elapsed_ms)
{
    show("indexing receipts", percent, elapsed_ms);
}

void progress_of_backfill(int percent, int64_t elapsed_ms)
{
    show("backfilling", percent, elapsed_ms);
}
