#include "http/loopback.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

enum { HOST_MAX = 256 };

/* A connection to 0.0.0.0 or :: also stays on this machine. */
static bool is_local_ipv4(struct in_addr address)
{
    return ntohl(address.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET || address.s_addr == 0;
}

static bool is_local_ipv6(const struct in6_addr *address)
{
    struct in_addr mapped;

    memcpy(&mapped, &address->s6_addr[sizeof(*address) - sizeof(mapped)], sizeof(mapped));
    return IN6_IS_ADDR_LOOPBACK(address) || IN6_IS_ADDR_UNSPECIFIED(address) ||
           (IN6_IS_ADDR_V4MAPPED(address) && is_local_ipv4(mapped));
}

/* RFC 6761 reserves *.localhost; the other names are those that distributions put in /etc/hosts. */
static bool is_local_name(const char *name)
{
    static const char *const names[] = {"localhost",  "localhost.localdomain", "localhost4",
                                        "localhost6", "ip6-localhost",         "ip6-loopback"};
    const char *domain = strrchr(name, '.');

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (strcasecmp(name, names[i]) == 0)
            return true;
    }
    return domain != NULL && strcasecmp(domain, ".localhost") == 0;
}

bool loopback_is_host(const char *host)
{
    size_t len = strlen(host);
    char text[HOST_MAX];
    struct in6_addr ipv6;
    struct in_addr ipv4;

    if (len == 0 || len >= sizeof(text))
        return false;
    if (host[0] == '[') {
        snprintf(text, sizeof(text), "%.*s", (int)strcspn(host + 1, "%]"), host + 1);
        return inet_pton(AF_INET6, text, &ipv6) == 1 && is_local_ipv6(&ipv6);
    }
    memcpy(text, host, len + 1);
    if (text[len - 1] == '.')
        text[len - 1] = '\0';
    return inet_aton(text, &ipv4) != 0 ? is_local_ipv4(ipv4) : is_local_name(text);
}
