#include "cli/activity.h"

#include "common/text.h"

#include <stdio.h>

enum { CELL_MAX = 4096, RESULT_WIDTH = 13, ENDPOINT_WIDTH = 10, TYPE_WIDTH = 24 };

static void print_cell(const char *label, const char *text, int width)
{
    char clean[CELL_MAX];

    text_clean(clean, sizeof(clean), text != NULL && text[0] != '\0' ? text : "-", sizeof(clean),
               0);
    printf("  %s%-*s", label, width, clean);
}

static void begin_line(const char *time, const char *result, const char *endpoint)
{
    char local[TEXT_TIME_MAX];

    fputs(time == NULL ? "-" : text_time(time, local), stdout);
    print_cell("", result, RESULT_WIDTH);
    print_cell("", endpoint, ENDPOINT_WIDTH);
}

void activity_event(const char *time, const char *result, const char *endpoint, const char *type,
                    const char *id)
{
    begin_line(time, result, endpoint);
    print_cell("", type, TYPE_WIDTH);
    print_cell("", id, 0);
}

void activity_error(const char *time, const char *endpoint, int http, const char *reason)
{
    char code[16];

    begin_line(time, http < 500 ? "rejected" : "failed", endpoint);
    snprintf(code, sizeof(code), "%d ", http);
    print_cell(code, reason, 0);
}

void activity_detail(const char *label, const char *text)
{
    if (text != NULL && text[0] != '\0')
        print_cell(label, text, 0);
}
