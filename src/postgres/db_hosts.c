#include "db_hosts.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

/* Returns how many elements a list with commas has; 0 for an empty list or NULL. */
static int list_count(const char *list)
{
    int count = list == NULL || list[0] == '\0' ? 0 : 1;

    for (; list != NULL && *list != '\0'; list++)
        count += *list == ',';
    return count;
}

/* Copies the n-th element; a single element serves every n. */
static void list_element(const char *list, int n, char *out, size_t room)
{
    out[0] = '\0';
    if (list == NULL || list[0] == '\0')
        return;
    if (list_count(list) == 1)
        n = 0;
    for (; n > 0 && strchr(list, ',') != NULL; n--)
        list = strchr(list, ',') + 1;
    snprintf(out, room, "%.*s", (int)strcspn(list, ","), list);
}

/* A password with an unescaped @ ends up in the host, which error messages print. Returns false if
 * a host contains an @; a socket's path may. */
static bool are_hosts(const char *list)
{
    char host[256];

    for (int i = 0; i < list_count(list); i++) {
        list_element(list, i, host, sizeof(host));
        if (host[0] != '/' && host[0] != '@' && strchr(host, '@') != NULL)
            return false;
    }
    return true;
}

/* Returns whether libpq takes a text as the name of a database, not as a connection string. */
static bool is_name(const char *conninfo)
{
    return strpbrk(conninfo, "=:/'\" ") == NULL;
}

/* Lists the hosts when there are several. A single host is left to the connection string. */
static void list_hosts(const PQconninfoOption *options, struct db_hosts *hosts)
{
    const char *host = pq_option(options, "host"), *addr = pq_option(options, "hostaddr");
    const char *port = pq_option(options, "port");
    int count = list_count(host) > list_count(addr) ? list_count(host) : list_count(addr);

    memset(hosts, 0, sizeof(*hosts));
    hosts->count = count < 1 ? 1 : count;
    for (int i = 0; i < count && i < DB_HOSTS_MAX && count > 1; i++) {
        struct db_host *h = &hosts->of[i];

        list_element(host, i, h->host, sizeof(h->host));
        list_element(addr, i, h->hostaddr, sizeof(h->hostaddr));
        list_element(port, i, h->port, sizeof(h->port));
    }
}

bool db_hosts_parse(const struct pq *pq, const char *conninfo, struct db_hosts *hosts)
{
    PQconninfoOption *options = pq->PQconninfoParse(conninfo, NULL);
    const char *port = pq_option(options, "port");
    bool good = (options != NULL || is_name(conninfo)) && are_hosts(pq_option(options, "host")) &&
                (port == NULL || port[strspn(port, "0123456789,")] == '\0');

    list_hosts(options, hosts);
    if (options != NULL)
        pq->PQconninfoFree(options);
    return good;
}

/* Copies the next word, without the backslashes that escape spaces. Returns the text after the
 * word, NULL when no word is left. *whole: whether the word fits into room. */
static const char *next_word(const char *text, char *word, size_t room, bool *whole)
{
    size_t len = 0;

    text += strspn(text, " \t\n\r\f\v");
    if (*text == '\0')
        return NULL;
    for (; *text != '\0' && strchr(" \t\n\r\f\v", *text) == NULL; text++) {
        if (*text == '\\' && text[1] != '\0')
            text++;
        if (len + 1 < room)
            word[len] = *text;
        len++;
    }
    *whole = len < room;
    word[len < room ? len : room - 1] = '\0';
    return text;
}

/* Returns the value of a setting search_path=VALUE; NULL for any other setting. */
static const char *path_of(const char *setting)
{
    size_t len = strcspn(setting, "=");

    return setting[len] == '=' && len == strlen("search_path") &&
                   (strncasecmp(setting, "search_path", len) == 0 ||
                    strncasecmp(setting, "search-path", len) == 0)
               ? setting + len + 1
               : NULL;
}

void db_path_find(const char *options, char *path, size_t room)
{
    char word[512];
    const char *value;
    bool whole, after_c = false;

    path[0] = '\0';
    while (options != NULL && (options = next_word(options, word, sizeof(word), &whole)) != NULL) {
        value = after_c                       ? path_of(word)
                : strncmp(word, "--", 2) == 0 ? path_of(word + 2)
                : strncmp(word, "-c", 2) == 0 ? path_of(word + 2)
                                              : NULL;
        after_c = !after_c && strcmp(word, "-c") == 0;
        if (value == NULL)
            continue;
        path[0] = '\0'; /* the last setting counts */
        if (whole && strlen(value) < room)
            memcpy(path, value, strlen(value) + 1);
    }
}

void db_hosts_given(const struct pq *pq, PGconn *conn, struct db_hosts *hosts, char *path,
                    size_t room)
{
    PQconninfoOption *options = pq->PQconninfo(conn);

    list_hosts(options, hosts);
    db_path_find(pq_option(options, "options"), path, room);
    if (options != NULL)
        pq->PQconninfoFree(options);
}
