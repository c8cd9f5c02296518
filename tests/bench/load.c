/* A load generator: N signed invoice.paid events over C connections at once, each sent when the
 * one before it on its connection was answered. All are made and signed before the clock runs.
 * Each event has its own invoice, customer and subscription, so no two are related.
 *   load -n N -c C [-o] [-m MODE] [-r SEED] [-k SECRET] [-e FILE] HOST:PORT PATH
 *   load ... SOCKET PATH          FastCGI straight to a Unix socket, a connection for each
 * MODE: new; forged; repeat, the same hundred events again and again; ignored; bound, the type of
 * bound.sql; mix, 70% ignored, 20% bound and 10% duplicates. tenants is like new, but replaces the
 * last character of PATH with each of the letters a to p. -o opens a connection for each request.
 * Prints one line of JSON. */
#define _GNU_SOURCE
#include "common/clock.h"
#include "common/digest.h"
#include "common/encode.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

enum {
    CONNECTIONS_MAX = 256,
    ANSWER = 4096,
    BODY_MAX = 60000,
    REPEATED = 100,
    TENANTS = 16,
    ID = 24,
    PLACES_MAX = 16
};

static struct {
    int count, connections;
    const char *mode, *secret, *address;
    char *path;
    bool fastcgi, reconnects;
    struct sockaddr_storage peer;
    socklen_t peer_len;
    char body[BODY_MAX];
    char *ids[PLACES_MAX]; /* the places in body that get new ids for each event */
    int id_count;
    char *type; /* in body */
    size_t len;
} load = {.count = 1000, .connections = 1, .mode = "new", .secret = "whsec_test_secret"};

static char *requests; /* one behind the other, all as long */
static size_t request_len;

struct connection {
    int fd;
    int request; /* which one is on its way */
    size_t got;
    int64_t began; /* ns */
    char answer[ANSWER];
};

static int64_t now_ns(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec * INT64_C(1000000000) + t.tv_nsec;
}

static void die(const char *what)
{
    fprintf(stderr, "load: %s: %s\n", what, strerror(errno));
    exit(1);
}

static void read_address(const char *address)
{
    const char *colon = strrchr(address, ':');
    struct sockaddr_un *un = (struct sockaddr_un *)&load.peer;
    struct sockaddr_in *in = (struct sockaddr_in *)&load.peer;

    load.fastcgi = colon == NULL;
    if (load.fastcgi) {
        un->sun_family = AF_UNIX;
        snprintf(un->sun_path, sizeof(un->sun_path), "%s", address);
        load.peer_len = sizeof(*un);
        return;
    }
    in->sin_family = AF_INET;
    in->sin_port = htons((uint16_t)atoi(colon + 1));
    in->sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    load.peer_len = sizeof(*in);
}

/* The time, then letters from a seed: the n-th id of a run is always the same. Stripe's ids begin
 * with their time too, so that new ones lie together in an index. */
static void write_id(char *to, uint64_t seed)
{
    static const char letters[] = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    static int64_t began;

    if (began == 0 && strcmp(load.mode, "repeat") != 0)
        began = clock_wall();
    sprintf(to, "%010lld", (long long)began);
    for (int i = 10; i < ID; i++) {
        seed = seed * 6364136223846793005u + 1442695040888963407u;
        to[i] = letters[(seed >> 33) % 62];
    }
}

static size_t add(char *to, size_t at, const void *from, size_t len)
{
    memcpy(to + at, from, len);
    return at + len;
}

static size_t add_record(char *to, size_t at, int type, const void *content, size_t len)
{
    const char head[8] = {1, (char)type, 0, 1, (char)(len >> 8), (char)len, 0, 0};

    at = add(to, at, head, 8);
    return add(to, at, content, len);
}

static size_t add_pair(char *to, size_t at, const char *name, const char *value)
{
    size_t len = strlen(value);

    to[at++] = (char)strlen(name);
    if (len > 127) {
        to[at++] = (char)(0x80 | len >> 24);
        to[at++] = (char)(len >> 16);
        to[at++] = (char)(len >> 8);
    }
    to[at++] = (char)len;
    at = add(to, at, name, strlen(name));
    return add(to, at, value, len);
}

static size_t write_fastcgi(char *to, const char *signature)
{
    static const char begin[8] = {0, 1, 0, 0, 0, 0, 0, 0};
    char params[1024], length[16];
    size_t at = 0, len = 0;

    snprintf(length, sizeof(length), "%zu", load.len);
    len = add_pair(params, len, "REQUEST_METHOD", "POST");
    len = add_pair(params, len, "SCRIPT_NAME", load.path);
    len = add_pair(params, len, "CONTENT_LENGTH", length);
    len = add_pair(params, len, "HTTP_STRIPE_SIGNATURE", signature);
    at = add_record(to, at, 1, begin, 8);
    at = add_record(to, at, 4, params, len);
    at = add_record(to, at, 4, "", 0);
    at = add_record(to, at, 5, load.body, load.len);
    return add_record(to, at, 5, "", 0);
}

static size_t write_http(char *to, const char *signature)
{
    int len = sprintf(to,
                      "POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
                      "Stripe-Signature: %s\r\nContent-Length: %zu\r\n\r\n",
                      load.path, signature, load.len);

    return add(to, (size_t)len, load.body, load.len);
}

/* All types are equally long. */
static const char *type_of(int n)
{
    bool mix = strcmp(load.mode, "mix") == 0;

    if (strcmp(load.mode, "bound") == 0 || (mix && n % 5 == 0))
        return "order.booked";
    return mix || strcmp(load.mode, "ignored") == 0 ? "plan.updated" : "invoice.paid";
}

/* The n-th request into to. */
static size_t make(char *to, int n, uint64_t seed)
{
    char stamp[24], signature[128];
    unsigned char mac[DIGEST_MAX];
    struct buf hex = BUF(128);
    int len = snprintf(stamp, sizeof(stamp), "%lld", (long long)clock_wall());

    if (strcmp(load.mode, "repeat") == 0)
        n %= REPEATED;
    if (strcmp(load.mode, "mix") == 0 && n % 10 == 9)
        n -= 1 + n / 10 % 9;
    if (strcmp(load.mode, "tenants") == 0)
        load.path[strlen(load.path) - 1] = (char)('a' + n % TENANTS);
    memcpy(load.type, type_of(n), strlen(type_of(n)));
    for (int i = 0; i < load.id_count; i++)
        write_id(load.ids[i], seed * 1000003 + (uint64_t)n);
    if (digest_hmac(DIGEST_SHA256, load.secret, strlen(load.secret),
                    (struct digest_part[]){{stamp, (size_t)len}, {".", 1}, {load.body, load.len}},
                    3, mac) != ST_OK)
        die("signing");
    if (strcmp(load.mode, "forged") == 0)
        mac[0] ^= 1;
    encode(ENCODE_HEX, mac, digest_len(DIGEST_SHA256), &hex);
    snprintf(signature, sizeof(signature), "t=%s,v1=%s", stamp, hex.data);
    buf_release(&hex);
    return load.fastcgi ? write_fastcgi(to, signature) : write_http(to, signature);
}

/* Notes the place of each id that differs between events, and makes it ID characters long. */
static void find_ids(void)
{
    static const char *const prefixes[] = {"\"evt_", "\"in_", "\"cus_", "\"sub_"};

    for (char *at = load.body; *at != '\0' && load.id_count < PLACES_MAX; at++) {
        for (size_t i = 0; i < ARRAY_LEN(prefixes); i++) {
            if (strncmp(at, prefixes[i], strlen(prefixes[i])) != 0)
                continue;
            at += strlen(prefixes[i]);
            memmove(at + ID, strchr(at, '"'), strlen(strchr(at, '"')) + 1);
            memset(at, 'x', ID);
            load.ids[load.id_count++] = at;
        }
    }
    if (load.id_count < 2)
        die("the event has no ids");
}

static void make_all(const char *file, uint64_t seed)
{
    FILE *f = fopen(file, "r");

    if (f == NULL || fread(load.body, 1, BODY_MAX - PLACES_MAX * ID - 1, f) == 0)
        die(file);
    fclose(f);
    find_ids();
    load.type = strstr(load.body, "invoice.paid");
    if (load.type == NULL)
        die("the event is no invoice.paid");
    load.len = strlen(load.body);
    requests = malloc((load.len + 1024) * (size_t)load.count);
    if (requests == NULL)
        die("memory");
    for (int n = 0; n < load.count; n++)
        request_len = make(requests + request_len * (size_t)n, n, seed);
}

static void open_connection(struct connection *c, int epoll)
{
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = c};
    int on = 1;

    c->fd = socket(load.peer.ss_family, SOCK_STREAM, 0);
    if (c->fd < 0 || connect(c->fd, (struct sockaddr *)&load.peer, load.peer_len) != 0)
        die(load.address);
    if (!load.fastcgi)
        setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    epoll_ctl(epoll, EPOLL_CTL_ADD, c->fd, &event);
}

/* Requests are small: a socket takes them whole. */
static void send_request(struct connection *c, int epoll)
{
    c->got = 0;
    if (c->fd < 0)
        open_connection(c, epoll);
    if (send(c->fd, requests + request_len * (size_t)c->request, request_len, MSG_NOSIGNAL) !=
        (ssize_t)request_len)
        die("send");
}

static void send_next(struct connection *c, int epoll, int *next)
{
    if (c->fd >= 0 && (*next == load.count || load.reconnects)) {
        close(c->fd);
        c->fd = -1;
    }
    if (*next == load.count)
        return;
    c->request = (*next)++;
    c->began = now_ns();
    send_request(c, epoll);
}

/* Apache sends a script's response in chunks, without Content-Length. */
static bool is_complete(const char *response)
{
    const char *end = strstr(response, "\r\n\r\n");
    const char *length = strcasestr(response, "content-length:");

    if (end == NULL)
        return false;
    if (length == NULL)
        return strstr(end, "\r\n0\r\n\r\n") != NULL;
    return strlen(end + 4) >= strtoul(length + 15, NULL, 10);
}

/* The status code when the answer is whole; 0: not yet. */
static int read_answer(struct connection *c, int epoll)
{
    ssize_t got = recv(c->fd, c->answer + c->got, ANSWER - 1 - c->got, 0);
    char *end;

    if (got < 0)
        die("recv");
    c->got += (size_t)got;
    c->answer[c->got] = '\0';
    if (load.fastcgi) { /* its end is the connection's */
        if (got != 0)
            return 0;
        close(c->fd);
        c->fd = -1;
        end = memmem(c->answer, c->got, "Status: ", 8);
        return end == NULL ? -1 : atoi(end + 8);
    }
    if (got == 0 && c->got == 0) { /* so many requests are enough for one connection */
        close(c->fd);
        c->fd = -1;
        send_request(c, epoll);
        return 0;
    }
    if (got == 0)
        die("the server hung up");
    return is_complete(c->answer) ? atoi(c->answer + 9) : 0;
}

static int compare(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

static void run(void)
{
    static struct connection all[CONNECTIONS_MAX];
    struct epoll_event events[64];
    int64_t *times = calloc((size_t)load.count, sizeof(*times)), began;
    int epoll = epoll_create1(0), next = 0, done = 0, good = 0, code, ready;
    double seconds;

    began = now_ns();
    for (int i = 0; i < load.connections; i++) {
        all[i].fd = -1;
        send_next(&all[i], epoll, &next);
    }
    while (done < load.count) {
        ready = epoll_wait(epoll, events, 64, 30000);
        if (ready <= 0)
            die("no answer for 30 s");
        for (int i = 0; i < ready; i++) {
            struct connection *c = events[i].data.ptr;

            code = read_answer(c, epoll);
            if (code == 0)
                continue;
            times[done++] = now_ns() - c->began;
            good += code == 200;
            send_next(c, epoll, &next);
        }
    }
    seconds = (double)(now_ns() - began) / 1e9;
    qsort(times, (size_t)done, sizeof(*times), compare);
    printf("{\"count\": %d, \"good\": %d, \"seconds\": %.4f, \"p50_ms\": %.3f, \"p99_ms\": %.3f}\n",
           done, good, seconds, (double)times[done / 2] / 1e6,
           (double)times[(int64_t)done * 99 / 100] / 1e6);
}

int main(int argc, char **argv)
{
    const char *file = "tests/data/fixtures/2025-03-31.basil/05-invoice.paid.json";
    uint64_t seed = (uint64_t)now_ns();
    int option;

    while ((option = getopt(argc, argv, "n:c:om:r:k:e:")) != -1) {
        switch (option) {
        case 'n':
            load.count = atoi(optarg);
            break;
        case 'c':
            load.connections = atoi(optarg);
            break;
        case 'o':
            load.reconnects = true;
            break;
        case 'm':
            load.mode = optarg;
            break;
        case 'r':
            seed = strtoull(optarg, NULL, 10);
            break;
        case 'k':
            load.secret = optarg;
            break;
        case 'e':
            file = optarg;
            break;
        default:
            return 2;
        }
    }
    if (argc - optind != 2 || load.connections > CONNECTIONS_MAX || load.count < load.connections)
        return 2;
    load.address = argv[optind];
    load.path = argv[optind + 1];
    read_address(load.address);
    make_all(file, seed);
    run();
    return 0;
}
