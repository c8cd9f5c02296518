#include "cli/prompt.h"

#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

enum { INTERRUPT = 3 }; /* Ctrl-C as a character, while ISIG is off */

bool prompt_possible(void)
{
    return isatty(STDIN_FILENO) != 0 && isatty(STDOUT_FILENO) != 0;
}

/* Reads a line byte by byte: stdio would keep a copy in a buffer. */
static bool read_line(char *out, size_t room)
{
    size_t len = 0;
    char c = '\0';
    ssize_t got;

    while ((got = read(STDIN_FILENO, &c, 1)) == 1 && c != '\n') {
        if (len + 1 < room)
            out[len++] = c;
    }
    while (len > 0 && strchr(" \t\r", out[len - 1]) != NULL)
        len--;
    out[len] = '\0';
    return got == 1 || len > 0;
}

/* Prompts for a line; an empty one selects the default. hint is appended to the prompt. */
static bool prompt_line(const char *prompt, const char *fallback, const char *hint,
                        char out[PROMPT_MAX])
{
    if (fallback != NULL)
        printf("%s [%s]%s: ", prompt, fallback, hint);
    else
        printf("%s%s: ", prompt, hint);
    fflush(stdout);
    if (!read_line(out, PROMPT_MAX))
        return false;
    if (out[0] == '\0' && fallback != NULL)
        snprintf(out, PROMPT_MAX, "%s", fallback);
    return true;
}

bool prompt_text(const char *prompt, const char *fallback, char out[PROMPT_MAX])
{
    return prompt_line(prompt, fallback, "", out);
}

bool prompt_secret(const char *prompt, const char *fallback, struct buf *out)
{
    struct termios shown, hidden;
    char text[PROMPT_MAX] = "";
    bool typed;

    if (tcgetattr(STDIN_FILENO, &shown) != 0)
        return false;
    hidden = shown;
    hidden.c_lflag &= ~(tcflag_t)(ECHO | ISIG); /* a signal would leave the terminal without echo */
    /* Turns echo off before the prompt, and keeps pending input: users may paste the input for all
     * prompts at once. */
    if (tcsetattr(STDIN_FILENO, TCSADRAIN, &hidden) != 0)
        return false;
    typed = prompt_line(prompt, fallback, " (input is hidden)", text) && text[0] != '\0' &&
            strchr(text, INTERRUPT) == NULL;
    tcsetattr(STDIN_FILENO, TCSADRAIN, &shown);
    puts("");
    if (typed)
        buf_text(out, text);
    explicit_bzero(text, sizeof(text));
    return typed && !buf_failed(out);
}
