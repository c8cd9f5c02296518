#include "conf/conf.h"

#include "support.h"

#include <criterion/criterion.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LITERAL "whsec_literal"

/* A folder of the test's own, and the configuration within it. */
static char dir[] = "/tmp/hookonce-test-XXXXXX";
static char path[64];
static const struct conf_lookup nothing = {.param = NULL};

/* The user's home for conf_find, NULL: as the system says. */
static char *home;

struct passwd *getpwuid(uid_t uid)
{
    static struct passwd user;
    static char text[4096];
    struct passwd *found = NULL;

    if (getpwuid_r(uid, &user, text, sizeof(text), &found) != 0)
        return NULL;
    if (found != NULL && home != NULL)
        found->pw_dir = home;
    return found;
}

/* Writes DIR/NAME. */
static void put(const char *name, const void *bytes, size_t len, mode_t mode)
{
    char whole[128];
    FILE *file;

    snprintf(whole, sizeof(whole), "%s/%s", dir, name);
    file = fopen(whole, "wb");
    cr_assert_not_null(file, "%s", whole);
    cr_assert_eq(fwrite(bytes, 1, len, file), len, "%s", whole);
    cr_assert_eq(fclose(file), 0, "%s", whole);
    cr_assert_eq(chmod(whole, mode), 0, "%s", whole);
}

static void put_text(const char *name, const char *text, mode_t mode)
{
    put(name, text, strlen(text), mode);
}

static const char *const files[] = {
    "good", "group", "open",          "empty",          "blank", "two",  "prefix",
    "long", "nul",   "hookonce.conf", ".hookonce.conf", "url",   "mine", "hookonce.log"};

static void make_dir(void)
{
    static char bytes[4200];

    cr_assert_not_null(mkdtemp(dir));
    snprintf(path, sizeof(path), "%s/hookonce.conf", dir);
    put_text("good", "whsec_file\r\n\n", 0600);
    put_text("group", "whsec_group\n", 0640);
    put_text("open", "whsec_open\n", 0644);
    put_text("empty", "", 0600);
    put_text("blank", " \n\n", 0600);
    put_text("two", "whsec_one\nwhsec_two\n", 0600);
    put_text("prefix", "v1,whsec_x\n", 0600);
    memset(bytes, 'k', sizeof(bytes));
    put("long", bytes, sizeof(bytes), 0600);
    put("nul", "w\0hsec_x\n", 9, 0600);
    unsetenv("HOOKONCE_CONF");
    unsetenv("DATABASE_URL");
    unsetenv("STRIPE_WEBHOOK_SECRET");
}

static void remove_dir(void)
{
    char whole[128];

    for (size_t i = 0; i < ARRAY_LEN(files); i++) {
        snprintf(whole, sizeof(whole), "%s/%s", dir, files[i]);
        unlink(whole);
    }
    rmdir(dir);
}

TestSuite(conf, .init = make_dir, .fini = remove_dir);

/* The text with each DIR as the folder; the caller frees it. */
static char *with_dir(const char *text)
{
    char *out = malloc(strlen(text) * sizeof(dir) + 1), *to = out;

    cr_assert_not_null(out);
    while (*text != '\0') {
        if (strncmp(text, "DIR", 3) == 0) {
            to = stpcpy(to, dir);
            text += 3;
        } else {
            *to++ = *text++;
        }
    }
    *to = '\0';
    return out;
}

/* Reads a file, or the environment, in which nothing may be wrong, in no endpoint and no sink. */
static enum status load_all(const char *file, const struct conf_lookup *lookup, struct conf **conf,
                            char error[CONF_ERROR_MAX])
{
    enum status status = conf_load(file, lookup, conf, error);

    if (status == ST_OK && conf_error_at(*conf, 0) == NULL)
        return ST_OK;
    if (status == ST_OK)
        snprintf(error, CONF_ERROR_MAX, "%s", conf_error_at(*conf, 0));
    conf_free(*conf);
    *conf = NULL;
    return status == ST_OK ? ST_CONF : status;
}

static enum status load_mode(const char *text, mode_t mode, struct conf **conf,
                             char error[CONF_ERROR_MAX])
{
    char *whole = with_dir(text);

    put_text("hookonce.conf", whole, mode);
    free(whole);
    return load_all(path, &nothing, conf, error);
}

/* A configuration that must be good; the caller frees it. */
static struct conf *load(const char *text)
{
    char error[CONF_ERROR_MAX] = "";
    struct conf *conf = NULL;
    enum status status = load_mode(text, 0600, &conf, error);

    cr_assert_eq(status, ST_OK, "%s\n%s", text, error);
    cr_assert_not_null(conf, "%s", text);
    return conf;
}

#define GLOBAL   "database = postgresql:///billing\n"
#define ENDPOINT "[endpoint a]\npath = /a\nprovider = stripe\n"
#define GOOD     GLOBAL ENDPOINT "secret = " LITERAL "\n"

/* Guards what stands in a file, and what stands in none. */
Test(conf, good_file)
{
    struct conf *conf = load("# a comment\n; another\n\n" GOOD "[endpoint b]\n"
                             "path = /hooks/b/\nprovider = stripe\nsecret = file:DIR/good\n"
                             "secret = x\nmode = sync\ntolerance = 60\nmax_body = 2M\n"
                             "livemode = true\naccount = acct_1\n");
    const struct conf_endpoint *a = &conf->endpoints[0], *b = &conf->endpoints[1];

    cr_assert_eq(conf->count, 2);
    cr_expect_str_eq(conf->source, path);
    cr_expect_str_eq(conf->database, "postgresql:///billing");
    cr_expect_not(conf->healthz);
    cr_expect(conf->confine);
    cr_expect(conf->prepare);
    cr_expect_str_eq(a->name, "a");
    cr_expect_str_eq(a->path, "/a");
    cr_expect_str_eq(a->policy.scheme->provider, "stripe");
    cr_expect_eq(a->policy.tolerance, 300);
    cr_expect_eq(a->max_body, 1u << 20);
    cr_expect_eq(a->livemode, -1);
    cr_expect_str_eq(a->account, "none");
    cr_assert_eq(a->policy.secrets.count, 1);
    cr_expect_eq(a->policy.secrets.of[0].len, strlen(LITERAL));
    cr_expect_eq(memcmp(a->policy.secrets.of[0].text, LITERAL, strlen(LITERAL)), 0);
    cr_expect_eq(b->policy.tolerance, 60);
    cr_expect_eq(b->max_body, 2u << 20);
    cr_expect_eq(b->livemode, 1);
    cr_expect_str_eq(b->account, "acct_1");
    cr_assert_eq(b->policy.secrets.count, 2);
    cr_expect_eq(b->policy.secrets.of[0].len, strlen("whsec_file"));
    cr_expect_eq(memcmp(b->policy.secrets.of[0].text, "whsec_file", 10), 0);
    cr_expect_eq((int)b->policy.secrets.of[1].text[0], 'x');
    conf_free(conf);
}

/* What holds at an endpoint of that provider. */
struct holds {
    const char *provider, *more;
    enum conf_mode mode;
    size_t max_body;
    int budget_ms, deadline_ms;
    bool wants_401;
    const char *reply;
};

/* Guards guarantee 1: what a provider never repeats survives a failing effect, all is done while it
 * waits, its longest events are taken, and it gets answers that it can read; unless the file says
 * otherwise. A deadline that a provider does not wait for is cut, not refused. */
Test(conf, as_the_provider_takes_answers)
{
    static const struct holds cases[] = {
        {"stripe", "", MODE_BOTH, 1 << 20, 5000, 4000, false, NULL},
        {"github", "", MODE_AUTO, 25 << 20, 8000, 4000, false, NULL},
        {"gitlab", "", MODE_AUTO, 25 << 20, 8000, 4000, false, NULL},
        {"woocommerce", "", MODE_AUTO, 25 << 20, 8000, 4000, false, NULL},
        {"woocommerce", "max_body = 1M\n", MODE_AUTO, 1 << 20, 8000, 4000, false, NULL},
        {"shopify", "", MODE_AUTO, 25 << 20, 4000, 3000, true, NULL},
        {"shopify", "wants_401 = off\n", MODE_AUTO, 25 << 20, 4000, 3000, false, NULL},
        {"paddle", "", MODE_BOTH, 1 << 20, 4000, 3000, false, NULL},
        {"stripe", "retry_window = 23h\n", MODE_AUTO, 1 << 20, 5000, 4000, false, NULL},
        {"slack", "", MODE_AUTO, 25 << 20, 2400, 1400, false, ""},
        {"slack", "deadline = 4s\nmode = sync\n", MODE_SYNC, 25 << 20, 2400, 1400, false, ""},
        {"slack", "deadline = 1s\nreply = outcome\n", MODE_AUTO, 25 << 20, 2400, 1000, false, NULL},
        {"github", "sends_once = off\nmax_body = 2M\n", MODE_BOTH, 2 << 20, 5000, 4000, false,
         NULL},
        {"github", "mode = async\n", MODE_ASYNC, 25 << 20, 8000, 4000, false, NULL},
        {"stripe", "patience = 3s\nsends_once = on\nwants_401 = on\nreply = empty\n", MODE_AUTO,
         25 << 20, 2400, 1400, true, ""},
        {"stripe", "patience = 60s\nreply = <a>\nreply = </a>\n", MODE_BOTH, 1 << 20, 5000, 4000,
         false, "<a>\n</a>"},
        {"github", "patience = 60s\n", MODE_AUTO, 25 << 20, 8000, 4000, false, NULL},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct holds *c = &cases[i];
        const struct conf_endpoint *e;
        struct conf *conf;
        char text[512];

        snprintf(text, sizeof(text),
                 GLOBAL "[endpoint a]\npath = /a\nprovider = %s\nsecret = k\n%s", c->provider,
                 c->more);
        conf = load(text);
        e = &conf->endpoints[0];
        cr_expect_eq(e->mode, c->mode, "%s", text);
        cr_expect_eq(e->max_body, c->max_body, "%s: %zu", text, e->max_body);
        cr_expect_eq(e->budget_ms, c->budget_ms, "%s: %d ms", text, e->budget_ms);
        cr_expect_eq(e->deadline_ms, c->deadline_ms, "%s: %d ms", text, e->deadline_ms);
        cr_expect_eq(e->wants_401, c->wants_401, "%s", text);
        cr_expect((e->reply == NULL) == (c->reply == NULL), "%s", text);
        if (e->reply != NULL && c->reply != NULL)
            cr_expect_str_eq(e->reply, c->reply, "%s", text);
        conf_free(conf);
    }
}

/* A mistake: the line it is told with (0: none), and words of what is said. */
struct mistake {
    const char *name, *text;
    int line;
    const char *says, *remedy;
};

static void expect_mistake(const struct mistake *m, mode_t mode)
{
    char error[CONF_ERROR_MAX] = "", where[128];
    struct conf *conf = NULL;
    enum status got = load_mode(m->text, mode, &conf, error);

    cr_expect_eq(got, ST_CONF, "%s: %s", m->name, status_word(got));
    cr_expect_null(conf, "%s", m->name);
    if (got == ST_OK) {
        conf_free(conf);
        return;
    }
    if (m->line > 0)
        snprintf(where, sizeof(where), "%s:%d: ", path, m->line);
    else
        snprintf(where, sizeof(where), "%s: ", path);
    cr_expect_eq(strncmp(error, where, strlen(where)), 0, "%s, not at %s%s", m->name, where, error);
    cr_expect_not_null(strstr(error, m->says), "%s: %s", m->name, error);
    cr_expect_not_null(strstr(error, m->remedy), "%s, no remedy: %s", m->name, error);
    cr_expect_null(strchr(error, '\n'), "%s: %s", m->name, error);
    cr_expect_null(strstr(error, LITERAL), "%s, a secret is told: %s", m->name, error);
}

static void expect_mistakes(const struct mistake *mistakes, size_t count)
{
    for (size_t i = 0; i < count; i++)
        expect_mistake(&mistakes[i], 0600);
}

/* Guards that a mistake in the file's form is told with file, line and what to do. */
Test(conf, mistakes_of_form)
{
    static const struct mistake mistakes[] = {
        {"unknown key", GOOD "colour = red\n", 6, "unknown key \"colour\"", "man hookonce.conf"},
        {"unknown global key", "colour = red\n" GOOD, 1, "unknown key \"colour\"",
         "man hookonce.conf"},
        {"a global key in a section", GOOD "healthz = on\n", 6, "misplaced key \"healthz\"",
         "above the first section"},
        {"a section's key outside", "path = /a\n" GOOD, 1, "misplaced key \"path\"",
         "in a section [endpoint NAME]"},
        {"unknown section", GOOD "[sinks mail]\ntype = exec\n", 6, "[sinks mail]",
         "[endpoint NAME]"},
        {"a section without a name", GOOD "[endpoint ]\npath = /b\n", 6, "[endpoint ]",
         "[endpoint NAME]"},
        {"a section's name with a blank", GOOD "[endpoint a b]\npath = /b\n", 6, "[endpoint a b]",
         "letters, digits, - and _"},
        {"a section's name with a slash", GOOD "[endpoint a/b]\npath = /b\n", 6, "[endpoint a/b]",
         "letters, digits, - and _"},
        {"a second section", GOOD "[endpoint a]\npath = /c\n", 6, "duplicate section [endpoint a]",
         "names must be unique"},
        {"a second key", GOOD "path = /b\n", 6, "duplicate key \"path\"", "remove one"},
        {"a second key, alike", GOOD "provider = stripe\n", 6, "duplicate key \"provider\"",
         "remove one"},
        {"a second global key", "healthz = on\nhealthz = off\n" GOOD, 2,
         "duplicate key \"healthz\"", "remove one"},
        {"garbage", GLOBAL "what is this\n" ENDPOINT, 2, "syntax error", "key = value"},
        {"an open section", GLOBAL "[endpoint a\npath = /a\n", 2, "[endpoint a", "[endpoint NAME]"},
        {"an indented line is a key of its own", GOOD "  colour = red\n", 6, "\"colour\"",
         "man hookonce.conf"},
        {"an indented line is no continuation", GOOD "\tmore\n", 6, "syntax error", "key = value"},
        {"nine secrets",
         GOOD "secret=2\nsecret=3\nsecret=4\nsecret=5\nsecret=6\nsecret=7\n"
              "secret=8\nsecret=9\n",
         13, "secret exceeds the limit", "remove old ones"},
    };

    expect_mistakes(mistakes, ARRAY_LEN(mistakes));
}

/* Guards that a value that cannot be meant is told with its line and what can be. */
Test(conf, mistakes_of_value)
{
    static const struct mistake mistakes[] = {
        {"healthz", "healthz = 1\n" GOOD, 1, "healthz must be", "on or off"},
        {"confine", "confine = 1\n" GOOD, 1, "confine must be", "on or off"},
        {"database empty", "database =\n" ENDPOINT, 1, "database is empty",
         "postgresql:///billing"},
        {"path without a slash", GLOBAL "[endpoint a]\npath = a\n", 3, "path must", "/webhooks"},
        {"path empty", GLOBAL "[endpoint a]\npath =\n", 3, "path must", "/webhooks"},
        {"path with a blank", GLOBAL "[endpoint a]\npath = /a b\n", 3, "path must", "/webhooks"},
        {"path with a query", GLOBAL "[endpoint a]\npath = /a?b\n", 3, "path must", "/webhooks"},
        {"path escaped", GLOBAL "[endpoint a]\npath = /a%20b\n", 3, "path must", "/webhooks"},
        {"path with two slashes", GLOBAL "[endpoint a]\npath = /a//b\n", 3, "path must",
         "/webhooks"},
        {"unknown provider", GLOBAL "[endpoint a]\nprovider = strype\n", 3, "not a known provider",
         "did you mean stripe?"},
        {"unknown mode", GOOD "mode = fast\n", 6, "not a known mode", "use auto"},
        {"tolerance a word", GOOD "tolerance = long\n", 6, "tolerance must be", "1 to 604800"},
        {"tolerance empty", GOOD "tolerance =\n", 6, "tolerance must be", "1 to 604800"},
        {"tolerance 0", GOOD "tolerance = 0\n", 6, "tolerance must be", "1 to 604800"},
        {"tolerance negative", GOOD "tolerance = -1\n", 6, "tolerance must be", "1 to 604800"},
        {"tolerance over the limit", GOOD "tolerance = 604801\n", 6, "tolerance must be",
         "1 to 604800"},
        {"tolerance with half a second", GOOD "tolerance = 1500ms\n", 6, "tolerance must be",
         "1 to 604800"},
        {"tolerance in K", GOOD "tolerance = 1K\n", 6, "tolerance must be", "1 to 604800"},
        {"tolerance with a sign", GOOD "tolerance = +5\n", 6, "tolerance must be", "1 to 604800"},
        {"tolerance with a fraction", GOOD "tolerance = 5.5\n", 6, "tolerance must be",
         "1 to 604800"},
        {"tolerance huge", GOOD "tolerance = 99999999999999999999\n", 6, "tolerance must be",
         "1 to 604800"},
        {"max_body too small", GOOD "max_body = 1023\n", 6, "max_body must be", "1K to 64M"},
        {"max_body too large", GOOD "max_body = 67108865\n", 6, "max_body must be", "1K to 64M"},
        {"max_body 65M", GOOD "max_body = 65M\n", 6, "max_body must be", "1K to 64M"},
        {"max_body in G", GOOD "max_body = 1G\n", 6, "max_body must be", "1K to 64M"},
        {"max_body with two units", GOOD "max_body = 1KK\n", 6, "max_body must be", "1K to 64M"},
        {"max_body huge", GOOD "max_body = 999999999999M\n", 6, "max_body must be", "1K to 64M"},
        {"max_body in hex", GOOD "max_body = 0x1000\n", 6, "max_body must be", "1K to 64M"},
        {"sends_once", GOOD "sends_once = 1\n", 6, "sends_once must be", "on"},
        {"wants_401", GOOD "wants_401 = 401\n", 6, "wants_401 must be", "off (400)"},
        {"patience too short", GOOD "patience = 1s\n", 6, "patience must be", "1250ms to 60s"},
        {"patience without a unit", GOOD "patience = 5\n", 6, "patience must be", "1250ms to 60s"},
        {"livemode", GOOD "livemode = all\n", 6, "livemode must be", "true"},
        {"account", GOOD "account = 1234\n", 6, "account must be", "acct_"},
        {"account cut", GOOD "account = acct_\n", 6, "account must be", "acct_"},
    };

    expect_mistakes(mistakes, ARRAY_LEN(mistakes));
}

/* Guards that what is missing is told where it is missed, with what to add. */
Test(conf, mistakes_of_the_whole)
{
    static const struct mistake mistakes[] = {
        {"empty", "", 0, "no database", "add database ="},
        {"no database", ENDPOINT "secret = " LITERAL "\n", 0, "no database", "add database ="},
        {"no endpoint", GLOBAL, 0, "no endpoint", "[endpoint NAME]"},
        {"no path", GLOBAL "[endpoint a]\nprovider = stripe\nsecret = " LITERAL "\n", 2,
         "\"a\" has no path", "add path = /webhooks/a"},
        {"no provider", GLOBAL "[endpoint a]\npath = /a\nsecret = " LITERAL "\n", 2,
         "\"a\" has no provider", "add provider = stripe"},
        {"no secret", GLOBAL ENDPOINT, 2, "\"a\" has no secret", "add secret = file:/"},
        {"two endpoints, one path", GOOD "[endpoint b]\npath = /a\nprovider = stripe\nsecret = x\n",
         6, "\"b\" has the same path as endpoint \"a\"", "paths must be unique"},
        {"two paths that differ by a slash",
         GOOD "[endpoint b]\npath = /a/\nprovider = stripe\nsecret = x\n", 6,
         "\"b\" has the same path as endpoint \"a\"", "paths must be unique"},
        {"the first is told", GLOBAL "[endpoint a]\ntolerance = 0\nmode = x\n", 3, "tolerance",
         "1 to"},
    };

    expect_mistakes(mistakes, ARRAY_LEN(mistakes));
}

/* Guards guarantee 5: a secret that is none, or that others know, lets nobody in. */
Test(conf, mistakes_of_secrets)
{
    static const struct mistake mistakes[] = {
        {"empty", GLOBAL ENDPOINT "secret =\n", 5, "secret", "empty"},
        {"a prefix", GLOBAL ENDPOINT "secret = v1,whsec_x\n", 5, "v1,", "remove the prefix"},
        {"a blank inside", GLOBAL ENDPOINT "secret = whsec_a b\n", 5, "space",
         "its own secret = line"},
        {"the second is bad", GOOD "secret = v1,x\n", 6, "v1,", "remove the prefix"},
        {"no such file", GLOBAL ENDPOINT "secret = file:DIR/absent\n", 5, "DIR/absent",
         "absolute path"},
        {"a relative file", GLOBAL ENDPOINT "secret = file:good\n", 5, "not an absolute path",
         "use an absolute path"},
        {"no file", GLOBAL ENDPOINT "secret = file:\n", 5, "not an absolute path",
         "use an absolute path"},
        {"a file that others can read", GLOBAL ENDPOINT "secret = file:DIR/open\n", 5,
         "world-readable", "chmod 600"},
        {"an empty file", GLOBAL ENDPOINT "secret = file:DIR/empty\n", 5, "secret", "empty"},
        {"a blank file", GLOBAL ENDPOINT "secret = file:DIR/blank\n", 5, "secret", "empty"},
        {"two secrets in a file", GLOBAL ENDPOINT "secret = file:DIR/two\n", 5, "line break",
         "its own secret = line"},
        {"a prefix in a file", GLOBAL ENDPOINT "secret = file:DIR/prefix\n", 5, "v1,",
         "remove the prefix"},
        {"no such variable", GLOBAL ENDPOINT "secret = env:HOOKONCE_TEST_ABSENT\n", 5,
         "variable HOOKONCE_TEST_ABSENT is not set", "set it"},
        {"no variable", GLOBAL ENDPOINT "secret = env:\n", 5, "is not set", "set it"},
    };

    cr_assert_eq(chdir(dir), 0); /* where the relative one would be found */
    for (size_t i = 0; i < ARRAY_LEN(mistakes); i++) {
        struct mistake m = mistakes[i];
        char *says = with_dir(m.says);

        m.says = says;
        expect_mistake(&m, 0600);
        free(says);
    }
}

/* Guards guarantee 5: a secret that cannot be read whole is no shorter secret. */
Test(conf, secret_file_is_read_whole)
{
    static const char *const names[] = {"long", "nul"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        char text[256], error[CONF_ERROR_MAX] = "";
        struct conf *conf = NULL;

        snprintf(text, sizeof(text), GLOBAL ENDPOINT "secret = file:DIR/%s\n", names[i]);
        cr_expect_eq(load_mode(text, 0600, &conf, error), ST_CONF, "%s: a part of it was taken",
                     names[i]);
        conf_free(conf);
    }
}

/* Guards that others cannot read a secret in the configuration itself. */
Test(conf, file_that_others_can_read)
{
    static const struct {
        const char *name, *text;
        mode_t mode;
        bool refused;
    } cases[] = {
        {"literal, 600", GOOD, 0600, false},
        {"literal, 640", GOOD, 0640, false},
        {"literal, 644", GOOD, 0644, true},
        {"literal, 604", GOOD, 0604, true},
        {"file, 644", GLOBAL ENDPOINT "secret = file:DIR/good\n", 0644, false},
        {"file of a group, 644", GLOBAL ENDPOINT "secret = file:DIR/group\n", 0644, false},
        {"variable, 644", GLOBAL ENDPOINT "secret = env:HOOKONCE_TEST_SECRET\n", 0644, false},
        {"one literal of two, 644", GOOD "secret = file:DIR/good\n", 0644, true},
        {"password in a URL, 644",
         "database = postgresql://u:pw@h/db\n" ENDPOINT "secret = file:DIR/good\n", 0644, true},
        {"password as a keyword, 644",
         "database = host=h password=pw\n" ENDPOINT "secret = file:DIR/good\n", 0644, true},
        {"no password in a URL, 644",
         "database = postgresql://u@h:5432/db\n" ENDPOINT "secret = file:DIR/good\n", 0644, false},
    };

    setenv("HOOKONCE_TEST_SECRET", "whsec_env", 1);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char error[CONF_ERROR_MAX] = "";
        struct conf *conf = NULL;
        enum status got = load_mode(cases[i].text, cases[i].mode, &conf, error);

        cr_expect_eq(got, cases[i].refused ? ST_CONF : ST_OK, "%s: %s %s", cases[i].name,
                     status_word(got), error);
        if (got == ST_CONF)
            cr_expect(strstr(error, "world-readable") != NULL && strstr(error, "chmod") != NULL,
                      "%s: %s", cases[i].name, error);
        conf_free(conf);
    }
}

static char *printed(struct conf *conf)
{
    struct buf out;

    out = BUF(1 << 16);
    conf_print(conf, &out);
    cr_assert_not(buf_failed(&out));
    return out.data;
}

/* Guards that lines may be long, and are read as short ones are: blanks, comments and mistakes. */
Test(conf, long_lines)
{
    static const int lengths[] = {150, 180, 188, 189, 190, 191, 192, 193, 200, 400, 4000};
    static char long_text[5001], text[16000];
    char error[CONF_ERROR_MAX];
    struct conf *conf = NULL;

    memset(long_text, 'x', 5000);
    for (size_t i = 0; i < ARRAY_LEN(lengths); i++) {
        snprintf(text, sizeof(text),
                 "# %s\n database =  postgresql:///%.*s \t ; a comment\n" ENDPOINT "secret:%.*s\n",
                 long_text, lengths[i], long_text, lengths[i], long_text);
        conf = load(text);
        cr_expect_eq(strlen(conf->database), strlen("postgresql:///") + (size_t)lengths[i], "%d",
                     lengths[i]);
        cr_expect_eq(conf->endpoints[0].policy.secrets.of[0].len, (size_t)lengths[i], "%d",
                     lengths[i]);
        cr_expect_not_null(strstr(conf->notes, "line 2: a space followed by ;"), "%s", conf->notes);
        conf_free(conf);
    }
    snprintf(text, sizeof(text), GLOBAL ENDPOINT "secret = %s\n", long_text);
    cr_expect_eq(load_mode(text, 0600, &conf, error), ST_CONF);
    cr_expect_not_null(strstr(error, ":5: secret is longer than 4096"), "%s", error);
    for (int i = 0; i < 2; i++) {
        snprintf(text, sizeof(text), GLOBAL ENDPOINT "%s%s\n", long_text, i == 0 ? "" : " = x");
        cr_expect_eq(load_mode(text, 0600, &conf, error), ST_CONF);
        cr_expect_not_null(strstr(error, ":5: "), "%s", error);
        cr_expect_null(strstr(error, "xxx"), "%s", error);
    }
}

/* Guards that a connection string may be told in parts: those of a URL are joined as they are. */
Test(conf, database_in_parts)
{
    struct conf *conf;

    conf = load("database = host=/run/postgresql\ndatabase = dbname=billing\n"
                "  database = user=web\n" ENDPOINT "secret = x\n");
    cr_expect_str_eq(conf->database, "host=/run/postgresql dbname=billing user=web");
    conf_free(conf);
    conf = load("database = postgresql://h/billing\ndatabase = ?sslmode=verify-full\n"
                "database = &connect_timeout=3\n" ENDPOINT "secret = x\n");
    cr_expect_str_eq(conf->database,
                     "postgresql://h/billing?sslmode=verify-full&connect_timeout=3");
    conf_free(conf);
}

/* Guards that a connection string may stand in a file of its own, or in a variable. */
Test(conf, database_elsewhere)
{
    static const struct mistake mistakes[] = {
        {"no such file", "database = file:DIR/absent\n" ENDPOINT "secret = x\n", 1,
         "cannot be read", "absolute path"},
        {"others can read it", "database = file:DIR/open\n" ENDPOINT "secret = x\n", 1,
         "world-readable", "chmod 600"},
        {"an empty one", "database = file:DIR/empty\n" ENDPOINT "secret = x\n", 1,
         "database is empty", ""},
        {"no such variable", "database = env:HOOKONCE_TEST_ABSENT\n" ENDPOINT "secret = x\n", 1,
         "is not set", "set it"},
        {"a line more", "database = file:DIR/good\ndatabase = user=x\n", 2, "several lines",
         "only one"},
        {"a line before", "database = user=x\ndatabase = file:DIR/good\n", 2, "several lines",
         "only one"},
    };
    struct conf *conf;

    for (size_t i = 0; i < ARRAY_LEN(mistakes); i++) {
        if (strstr(mistakes[i].text, "/absent") == NULL)
            expect_mistake(&mistakes[i], 0600);
    }
    put_text("good", "host=/run/postgresql\ndbname=billing password=hunter2\n", 0600);
    conf = load("database = file:DIR/good\n" ENDPOINT "secret = x\n");
    cr_expect_str_eq(conf->database, "host=/run/postgresql dbname=billing password=hunter2");
    conf_free(conf);
    put_text("good", "\xef\xbb\xbfpostgresql://u:hunter2@h/x\r\n  ?sslmode=require\r\n", 0600);
    conf = load("database = file:DIR/good\n" ENDPOINT "secret = x\n");
    cr_expect_str_eq(conf->database, "postgresql://u:hunter2@h/x?sslmode=require");
    conf_free(conf);
    put("good", "\xff\xfeh\0=\0h\0\r\0\n\0", 12, 0600);
    conf = load("database = file:DIR/good\n" ENDPOINT "secret = x\n");
    cr_expect_str_eq(conf->database, "h=h");
    conf_free(conf);
    setenv("HOOKONCE_TEST_URL", "postgresql:///other", 1);
    conf = load("database = env:HOOKONCE_TEST_URL\n" ENDPOINT "secret = x\n");
    cr_expect_str_eq(conf->database, "postgresql:///other");
    conf_free(conf);
}

/* Guards that what a line holds besides is told, and does not count: a ; with a blank before it
 * begins a comment, and behind a section's bracket there is nothing. */
Test(conf, dropped_text)
{
    static const struct {
        const char *text;
        int line; /* 0: nothing is dropped */
    } cases[] = {
        {GOOD "[sink s]\ntype = exec\ncommand = cd /x ; ./run\n", 8},
        {GOOD "[sink s]\ntype = exec\ncommand = cd /x; ./run\n", 0},
        {GLOBAL ENDPOINT "secret = abc ;def\n", 5},
        {GLOBAL ENDPOINT "secret = abc;def\n", 0},
        {GOOD "[sink s] type = http\ntype = stdout\n", 6},
        {GOOD "[sink s] # prints\ntype = stdout\n", 0},
        {GOOD "[sink s];\ntype = stdout\n", 0},
        {GOOD "[sink s]  \t\r\ntype = stdout\n", 0},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct conf *conf = load(cases[i].text);
        char want[32], *text = printed(conf);

        snprintf(want, sizeof(want), "\n# line %d: ", cases[i].line);
        cr_expect_eq(strstr(text, "\n# line ") != NULL, cases[i].line > 0, "%s%s", cases[i].text,
                     text);
        cr_expect(cases[i].line == 0 || strstr(text, want) != NULL, "%s%s", cases[i].text, text);
        free(text);
        conf_free(conf);
    }
}

/* Guards what a text editor leaves behind: line ends, blanks, a byte order mark. */
Test(conf, odd_but_good_files)
{
    static const char *const texts[] = {
        "database = postgresql:///billing\r\n[endpoint a]\r\npath = /a\r\nprovider = stripe\r\n"
        "secret = " LITERAL "\r\n",
        "\xef\xbb\xbf" GOOD,
        "   " GLOBAL "  [endpoint a]\n\tpath=/a\n provider  =  stripe  \n secret=" LITERAL,
        GLOBAL "\n\n" ENDPOINT "# secret = x\nsecret = " LITERAL "\n\n\n",
        "database = postgresql:///billing\r[endpoint a]\rpath = /a\rprovider = stripe\r"
        "secret = " LITERAL "\r",
        "database: postgresql:///billing\n[endpoint a]\npath: /a\nprovider: stripe\n"
        "secret: " LITERAL "\n",
    };

    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        struct conf *conf = load(texts[i]);
        const struct conf_endpoint *a = conf_endpoint(conf, "a");

        cr_expect_str_eq(conf->database, "postgresql:///billing", "case %zu", i);
        cr_assert(a != NULL && a->policy.secrets.count == 1, "case %zu", i);
        cr_expect_str_eq(a->path, "/a", "case %zu: %s", i, a->path);
        cr_expect_eq(a->policy.secrets.of[0].len, strlen(LITERAL), "case %zu", i);
        conf_free(conf);
    }
}

/* Guards that a file may have 1 MiB, and not a byte more. */
Test(conf, long_file)
{
    static char text[(1 << 20) + 1];
    char error[CONF_ERROR_MAX] = "";
    struct conf *conf = NULL;

    memset(text, '\n', sizeof(text));
    memcpy(text, GOOD, strlen(GOOD));
    put("hookonce.conf", text, sizeof(text) - 1, 0600);
    cr_expect_eq(load_all(path, &nothing, &conf, error), ST_OK, "%s", error);
    conf_free(conf);
    put("hookonce.conf", text, sizeof(text), 0600);
    cr_expect_eq(load_all(path, &nothing, &conf, error), ST_CONF);
    cr_expect_not_null(strstr(error, "larger than 1M"), "%s", error);
}

/* Guards that a file that Windows saved as "Unicode" is read, and that a binary one is told. */
Test(conf, other_charsets)
{
    char wide[2 * sizeof(GOOD)], error[CONF_ERROR_MAX] = "";
    struct conf *conf = NULL;

    memset(wide, 0, sizeof(wide));
    memcpy(wide, "\xff\xfe", 2);
    for (size_t i = 0; i + 1 < sizeof(GOOD); i++)
        wide[2 + 2 * i] = GOOD[i];
    put("hookonce.conf", wide, sizeof(wide), 0600);
    cr_assert_eq(conf_load(path, &nothing, &conf, error), ST_OK, "%s", error);
    cr_expect_str_eq(conf->endpoints[0].path, "/a");
    conf_free(conf);
    put("hookonce.conf", GLOBAL "[end\0point a]\n", sizeof(GLOBAL) + 14, 0600);
    cr_expect_eq(load_all(path, &nothing, &conf, error), ST_CONF);
    cr_expect_not_null(strstr(error, ":2: the line contains a NUL byte"), "%s", error);
}

/* Guards that no section is dropped or taken for another without a word. */
Test(conf, sections_are_not_lost)
{
    static const struct mistake mistakes[] = {
        {"an endpoint without a key", GOOD "[endpoint b]\n", 6, "\"b\"", "add"},
        {"an unknown section without a key", GOOD "[endpiont b]\n", 6, "[endpiont b]",
         "[endpoint NAME]"},
        {"a second section right behind", GOOD "[endpoint a]\nmode = sync\n", 6,
         "duplicate section [endpoint a]", "names must be unique"},
    };
    expect_mistakes(mistakes, ARRAY_LEN(mistakes));
}

/* Guards that a section is seen on the first line and behind any white space. */
Test(conf, odd_section_lines)
{
    static const struct mistake mistakes[] = {
        {"the first line", "[endpoint a]\npath = /a\n", 0, "no database", "add database ="},
        {"behind a byte order mark", "\xef\xbb\xbf[endpoint a]\npath = /a\n", 0, "no database",
         "add database ="},
        {"behind a form feed", GOOD "\f[sinks mail]\nmode = sync\n", 6, "[sinks mail]",
         "[endpoint NAME]"},
    };

    expect_mistakes(mistakes, ARRAY_LEN(mistakes));
}

/* Guards that a receipt's endpoint is the name that was written, not a part of it. */
Test(conf, long_names)
{
    char name[70], text[256], error[CONF_ERROR_MAX];

    for (size_t len = 30; len <= 66; len++) {
        struct conf *conf = NULL;
        enum status got;

        memset(name, 'n', len);
        name[len] = '\0';
        snprintf(text, sizeof(text),
                 GLOBAL "[endpoint %s]\npath = /a\nprovider = stripe\nsecret = x\n", name);
        got = load_mode(text, 0600, &conf, error);
        if (got == ST_OK)
            cr_expect_not_null(conf_endpoint(conf, name), "a name of %zu bytes became %s", len,
                               conf->endpoints[0].name);
        else
            cr_expect_gt(len, 32u, "a name of %zu bytes: %s", len, error);
        conf_free(conf);
    }
}

/* Guards that a file that is not there is told with its name and what to set. */
Test(conf, absent_file)
{
    char error[CONF_ERROR_MAX] = "";
    struct conf *conf = NULL;

    cr_expect_eq(load_all("/proc/nowhere/hookonce.conf", &nothing, &conf, error), ST_CONF);
    cr_expect_null(conf);
    cr_expect_eq(strncmp(error, "/proc/nowhere/hookonce.conf: ", 29), 0, "%s", error);
    cr_expect_not_null(strstr(error, "HOOKONCE_CONF"), "%s", error);
}

/* Guards the bound of endpoints. */
Test(conf, many_endpoints)
{
    struct buf text;
    char error[CONF_ERROR_MAX] = "";
    struct conf *conf;

    text = BUF(1 << 16);
    buf_text(&text, GLOBAL);
    for (int i = 1; i <= CONF_ENDPOINTS_MAX; i++)
        buf_format(&text, "[endpoint e%d]\npath = /e%d\nprovider = stripe\nsecret = x\n", i, i);
    conf = load(text.data);
    cr_expect_eq(conf->count, CONF_ENDPOINTS_MAX);
    cr_expect_str_eq(conf_route(conf, "/e64")->name, "e64");
    conf_free(conf);
    buf_text(&text, "[endpoint more]\npath = /more\n");
    cr_expect_eq(load_mode(text.data, 0600, &conf, error), ST_CONF);
    cr_expect_not_null(strstr(error, "more than 64 endpoints"), "%s", error);
    buf_release(&text);
}

/* Guards routing: a final slash aside a path is that path and nothing else. */
Test(conf, route)
{
    static const struct {
        const char *path, *name;
    } cases[] = {
        {"/a", "a"},  {"/a/", "a"},     {"/b/c", "bc"},   {"/b/c/", "bc"}, {"/", "root"},
        {"/b", NULL}, {"/aa", NULL},    {"/A", NULL},     {"/a//", NULL},  {"a", NULL},
        {"", NULL},   {"/b/c/d", NULL}, {"/b/c//", NULL}, {"/a?x", NULL},  {"/a/x", NULL},
    };
    struct conf *conf = load(GOOD "[endpoint bc]\npath = /b/c/\nprovider = stripe\nsecret = x\n"
                                  "[endpoint root]\npath = /\nprovider = stripe\nsecret = x\n");

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct conf_endpoint *e = conf_route(conf, cases[i].path);

        cr_expect_eq(e != NULL, cases[i].name != NULL, "\"%s\"", cases[i].path);
        if (e != NULL && cases[i].name != NULL)
            cr_expect_str_eq(e->name, cases[i].name, "\"%s\": %s", cases[i].path, e->name);
    }
    cr_expect_null(conf_endpoint(conf, "A"));
    cr_expect_str_eq(conf_endpoint(conf, "bc")->path, "/b/c/");
    conf_free(conf);
}

/* Guards that a URL leads to the endpoint whose path ends it, and to one that takes any path only
 * when there is no other. */
Test(conf, route_url)
{
    struct conf *conf = load(GOOD "[endpoint any]\npath = *\nprovider = stripe\nsecret = x\n");

    cr_expect_str_eq(conf_route_url(conf, "https://x.example/cgi-bin/h.fcgi/a")->name, "a");
    cr_expect_str_eq(conf_route_url(conf, "https://x.example/b")->name, "any");
    cr_expect_null(conf_route_url(conf, "https://x.example"));
    conf_free(conf);
}

Test(conf, rate)
{
#define RATE GOOD "[sink s]\ntype = stdout\nrate = "
    static const struct {
        const char *text, *printed;
        int count, period_ms;
    } rates[] = {
        {RATE "10/s", "\nrate = 10/s\n", 10, 1000},
        {RATE "10", "\nrate = 10/s\n", 10, 1000},
        {RATE "10 Per Second", "\nrate = 10/s\n", 10, 1000},
        {RATE "600/M", "\nrate = 600/min\n", 600, 60000},
        {RATE "600 / min", "\nrate = 600/min\n", 600, 60000},
        {RATE "off", "\nrate = off\n", 0, 0},
    };
    static const struct mistake mistakes[] = {
        {"zero", RATE "0\n", 8, "rate", "10/s"},
        {"negative", RATE "-1/s\n", 8, "rate", "10/s"},
        {"a fraction", RATE "0.5/s\n", 8, "whole number", "30/min"},
        {"too large", RATE "99999999999999999999/s\n", 8, "rate", "1000000"},
        {"another unit", RATE "10/ms\n", 8, "rate", "second or minute"},
        {"a duration", RATE "10s\n", 8, "rate", "10/s"},
        {"empty", RATE "\n", 8, "rate", "10/s"},
    };

    expect_mistakes(mistakes, ARRAY_LEN(mistakes));
    for (size_t i = 0; i < ARRAY_LEN(rates); i++) {
        struct conf *conf = load(rates[i].text);
        struct buf out;

        cr_expect_eq(conf->sinks[0].rate.count, rates[i].count, "%s", rates[i].text);
        cr_expect_eq(conf->sinks[0].rate.period_ms, rates[i].period_ms, "%s", rates[i].text);
        out = BUF(1 << 16);
        conf_print(conf, &out);
        cr_expect_not_null(strstr(out.data, rates[i].printed), "%s", out.data);
        cr_expect_not_null(strstr(out.data, "\nconcurrency = 16\n"), "%s", out.data);
        buf_release(&out);
        conf_free(conf);
    }
}

/* Guards that a sink has what its type needs, and that what it takes is judged as it is written. */
Test(conf, sinks)
{
#define SINK GOOD "[sink s]\n"
    static const struct mistake mistakes[] = {
        {"no type", SINK, 6, "\"s\" has no type", "http, exec or stdout"},
        {"an unknown type", SINK "type = mail\n", 7, "type", "exec (run a command)"},
        {"no url", SINK "type = http\nsecret = x\n", 6, "no url", "https://"},
        {"no secret", SINK "type = http\nurl = https://x.example/\n", 6, "no secret", "openssl"},
        {"a secret that is none", SINK "type = http\nurl = https://x.example/\nsecret = no!\n", 9,
         "sink \"s\"", "base64"},
        {"another protocol", SINK "type = http\nurl = ftp://x/\nsecret = whsec_c2VjcmV0\n", 8,
         "url", "https://"},
        {"no command", SINK "type = exec\n", 6, "no command", "/PATH"},
        {"a command that nobody runs", SINK "type = stdout\ncommand = x\n", 6, "command", "remove"},
        {"a url that nobody calls", SINK "type = stdout\nurl = x\n", 6, "url", "remove"},
        {"a star inside", SINK "type = stdout\nevent_type = *.a\n", 8, "event_type", "at its end"},
        {"a window too short", SINK "type = stdout\nidempotency_window = 1s\n", 8, "window", "1m"},
        {"twice", SINK "type = stdout\n[sink s]\n", 8, "duplicate section [sink s]",
         "names must be unique"},
        {"an endpoint's key", SINK "path = /a\n", 7, "misplaced key", "[endpoint NAME]"},
        {"an unknown key", SINK "colour = red\n", 7, "unknown key", "man hookonce.conf"},
    };
    struct conf *conf = load(SINK "type = http\nurl = https://x.example/hook\n"
                                  "secret = whsec_c2VjcmV0\nevent_type = Invoice*\n"
                                  "event_type = Paid\naggregate_type = Invoice\n"
                                  "[sink t]\ntype = exec\ncommand = /bin/mail x | y\n");
    const struct conf_sink *s = &conf->sinks[0], *t = &conf->sinks[1];

    expect_mistakes(mistakes, ARRAY_LEN(mistakes));
    cr_assert_eq(conf->sink_count, 2);
    cr_expect_str_eq(s->policy.url, "https://x.example/hook");
    cr_expect_eq(s->window, 23 * 3600);
    cr_expect_eq(t->window, 0);
    cr_expect_eq(t->timeout_ms, 15000);
    cr_expect_str_eq(t->command, "/bin/mail x | y");
    cr_expect(conf_sink_takes(s, "Invoice", "InvoicePaid", ""));
    cr_expect(conf_sink_takes(s, "Invoice", "Paid", ""));
    cr_expect(!conf_sink_takes(s, "Invoice", "PaidTwice", ""));
    cr_expect(!conf_sink_takes(s, "Invoices", "Paid", ""));
    cr_expect(!conf_sink_takes(s, "Order", "InvoicePaid", ""));
    cr_expect(conf_sink_takes(t, "Order", "Whatever", "s tt"));
    cr_expect(!conf_sink_takes(t, "Order", "Whatever", "s t"));
    conf_free(conf);
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* The keys of what was printed, sorted: what was a default stands among the others when the file
 * has it. Changes the text; what it returns is valid until the next call but one. */
static const char *keys_of(char *text)
{
    static char sorted[2][1 << 16];
    static int turn;
    char *lines[256], *rest = text, *line, *to = sorted[turn ^= 1];
    size_t count = 0;

    while ((line = strtok_r(rest, "\n", &rest)) != NULL && count < ARRAY_LEN(lines)) {
        if (line[0] != '#')
            lines[count++] = line;
    }
    qsort(lines, count, sizeof(lines[0]), by_text);
    *to = '\0';
    for (size_t i = 0; i < count; i++)
        to = stpcpy(stpcpy(to, lines[i]), "\n");
    return sorted[turn];
}

/* Guards that what is printed says what holds, and can be read again. */
Test(conf, print)
{
    static const char *const lines[] = {
        "database = postgresql:///billing",
        "healthz = on",
        "[endpoint a]",
        "path = /a",
        "provider = stripe",
        "secret = file:DIR/good\nsecret = file:DIR/group",
        "mode = both",
        "tolerance = 300",
        "max_body = 1048576",
        "livemode = false",
        "account = any",
    };
    struct conf *conf =
        load("healthz = yes\n" GLOBAL ENDPOINT "secret = file:DIR/good\nsecret = file:DIR/group\n"
             "livemode = off\naccount = any\n");
    char *text = printed(conf), *again;

    for (size_t i = 0; i < ARRAY_LEN(lines); i++) {
        char *line = with_dir(lines[i]), want[256];

        snprintf(want, sizeof(want), "\n%s\n", line);
        cr_expect_not_null(strstr(text, want), "no %s in\n%s", line, text);
        free(line);
    }
    conf_free(conf);
    conf = load(text);
    again = printed(conf);
    cr_expect_str_eq(keys_of(again), keys_of(text));
    conf_free(conf);
    free(text);
    free(again);
}

/* Guards that what is printed means the same when it is read again, whatever a value begins with.
 */
Test(conf, printed_means_the_same)
{
    static const char *const texts[] = {
        GLOBAL ENDPOINT "secret = file:DIR/good\n",
        GLOBAL ENDPOINT "secret = file:DIR/good\n[sink s]\ntype = exec\n"
                        "command = (echo one; cat) >>/x\n",
        GLOBAL ENDPOINT "secret = file:DIR/good\n[sink s]\ntype = exec\ncommand = (all)\n",
        GLOBAL ENDPOINT "secret = file:DIR/good\n[sink s]\ntype = exec\ncommand = #x = y\n",
        GLOBAL "[endpoint h]\npath = /h\nprovider = hmac\nsecret = file:DIR/good\nheader = X\n"
               "id = digest\ntype = is:(x)\nprefix = (v1)=\nreply = (taken)\nwants_401 = on\n",
        GLOBAL "[endpoint t]\npath = *\nprovider = twilio\nsecret = file:DIR/good\n"
               "url = https://example.com/t\nreply = <Response>\nreply =\nreply = </Response>\n"
               "mode = sync\n",
        GLOBAL "[endpoint s]\npath = /\nprovider = slack\nsecret = file:DIR/good\ndeadline = 4s\n"
               "reply = outcome\nsends_once = off\n[endpoint r]\npath = /r\nprovider = stripe\n"
               "secret = file:DIR/good\nreply = empty\nlivemode = off\naccount = any\n",
        "drain = 5s\nhealthz = on\nconfine = off\nprepare = off\n"
        "database = postgresql://h/x\ndatabase = ?sslmode=require\n" ENDPOINT
        "secret = file:DIR/good\n",
        "database = file:DIR/good\n" ENDPOINT "secret = file:DIR/good\n",
    };

    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        struct conf *first = load(texts[i]), *second;
        char *text = printed(first), *again;

        second = load(text);
        again = printed(second);
        cr_expect_str_eq(keys_of(again), keys_of(text), "%s", texts[i]);
        cr_expect_str_eq(second->database, first->database);
        cr_expect_eq(second->sink_count, first->sink_count, "%s", text);
        if (first->sink_count > 0 && second->sink_count > 0) {
            cr_expect_str_eq(second->sinks[0].command, first->sinks[0].command);
            cr_expect(conf_sink_takes(&second->sinks[0], "Any", "Thing", ""), "%s", text);
        }
        cr_expect_str_eq(second->endpoints[0].own.prefix, first->endpoints[0].own.prefix);
        cr_expect_str_eq(second->endpoints[0].path, first->endpoints[0].path);
        cr_expect_eq((second->endpoints[0].reply == NULL), (first->endpoints[0].reply == NULL));
        conf_free(first);
        conf_free(second);
        free(text);
        free(again);
    }
}

/* Guards that a file means what a person plainly means by it: capital letters, quotation marks,
 * comments behind values, units, and blanks that nobody sees. */
Test(conf, as_people_type)
{
    static const char *const texts[] = {
        "DATABASE = postgresql:///billing\n[Endpoint a]\nPath = /a\nProvider = Stripe\n"
        "Secret = whsec_literal\nMax-Body = 2 MB\nTOLERANCE = 5m\nLiveMode = True\n",
        "database = postgresql:///billing # the shop's\n[endpoint \"a\"] # ours\n"
        "path = \"/a\" # where\nprovider = 'stripe'\nsecret = \"whsec_literal\"\n"
        "max_body = 2M # bytes\ntolerance = 300 ; seconds\nlivemode = on\t# live\n",
        "database = postgresql:///billing\n[ endpoint a ]\n"
        "path = \xe2\x80\x9c/a\xe2\x80\x9d\nprovider\xc2\xa0=\xc2\xa0stripe\xc2\xa0\n"
        "secret = whsec_literal # from the dashboard\nmax_body = 2048 KiB\n"
        "tolerance = \"300\"\nlivemode = YES\n",
        "database = file:DIR/url # elsewhere\n[endpoint a]\npath = /a\nprovider = STRIPE\n"
        "secret = file:DIR/mine # a file\nmax_body = 2m\ntolerance = 300s\nlivemode = true\n",
    };

    put_text("url", "\xef\xbb\xbfpostgresql:///billing # the shop's\r\n", 0600);
    put("mine", "\xff\xfew\0h\0s\0e\0c\0_\0l\0i\0t\0e\0r\0a\0l\0\r\0\n\0", 32, 0600);
    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        struct conf *conf = load(texts[i]);
        const struct conf_endpoint *a = conf_endpoint(conf, "a");

        cr_expect_str_eq(conf->database, "postgresql:///billing", "case %zu", i);
        cr_assert(a != NULL && a->policy.secrets.count == 1, "case %zu", i);
        cr_expect_str_eq(a->path, "/a", "case %zu", i);
        cr_expect_str_eq(a->policy.scheme->provider, "stripe", "case %zu", i);
        cr_expect_eq(a->policy.secrets.of[0].len, strlen(LITERAL), "case %zu", i);
        cr_expect_eq(memcmp(a->policy.secrets.of[0].text, LITERAL, strlen(LITERAL)), 0);
        cr_expect_eq(a->max_body, 2u << 20, "case %zu: %zu", i, a->max_body);
        cr_expect_eq(a->policy.tolerance, 300, "case %zu: %d", i, a->policy.tolerance);
        cr_expect_eq(a->livemode, 1, "case %zu", i);
        conf_free(conf);
    }
}

Test(conf, a_comment_in_place_of_a_secret_gets_a_note)
{
    struct conf *comment = load("database = host=h\n" ENDPOINT "secret =  # from the settings\n");
    struct conf *secret = load("database = host=h\n" ENDPOINT "secret = #k8Jq2mZx0v7Lp4\n");

    cr_expect_not_null(strstr(comment->notes, "the # is part of this value"));
    cr_expect(secret->notes == NULL || strstr(secret->notes, "the # is") == NULL);
    conf_free(comment);
    conf_free(secret);
}

/* Guards guarantee 10: what a # or a quotation mark was a part of in the first release, it is a
 * part of today. */
Test(conf, marks_that_belong_to_a_value)
{
    struct conf *conf = load(
        "database = host=h password='a #b' user=x\\ #y # c\n" ENDPOINT "secret = correct horse #1\n"
        "reply = \"ok\" # 1\n[sink s]\ntype = exec\ncommand = \"/a b\" x # y\n");
    const struct conf_endpoint *a = &conf->endpoints[0];
    char *text = printed(conf);

    cr_expect_str_eq(conf->database, "host=h password='a #b' user=x\\ #y");
    cr_expect_eq(a->policy.secrets.of[0].len, strlen("correct horse #1"));
    cr_expect_str_eq(a->reply, "\"ok\" # 1");
    cr_expect_str_eq(conf->sinks[0].command, "\"/a b\" x # y");
    cr_expect_not_null(strstr(text, "# line 5: the # is part of this value"), "%s", text);
    free(text);
    conf_free(conf);
}

/* Guards that one endpoint's mistake, or a sink's, leaves the others working, and that deliveries
 * on its path find it. */
Test(conf, one_mistake_of_many)
{
    static const struct {
        const char *text, *path; /* the path leads to the wrong one; NULL: there is none */
        bool sinks;              /* messages may be sent */
    } cases[] = {
        {"[endpoint b]\npath = /b\nprovider = shopfy\nsecret = x\n", "/b", true},
        {"[endpoint b]\nprovider = shopfy\npath = /b\nsecret = x\n", "/b", true},
        {"[endpoint b]\npath = /b\nprovider = shopify\n", "/b", true},
        {"[endpoint b]\npath = /b\nprovider = shopify\nsecret = file:DIR/absent\n", "/b", true},
        {"[endpoint b]\npath = /a\nprovider = stripe\nsecret = x\n", NULL, true},
        {"[endpoint b]\nprovider = stripe\nsecret = x\n", "/b", true},
        {"[endpoint b]\npath = /b\ncolour = red\n", "/b", true},
        {"[endpiont b]\npath = /b\nprovider = stripe\nsecret = x\n", "/b", false},
        {"[endpoint a]\npath = /b\nprovider = stripe\nsecret = x\n", "/b", true},
        {"[sink s]\ntype = exec\n", NULL, false},
        {"[snik s]\ntype = stdout\n", "/b", false},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char error[CONF_ERROR_MAX] = "", *whole;
        const struct conf_endpoint *e;
        struct conf *conf = NULL;
        struct buf text;

        text = BUF(4096);
        buf_format(&text, "%s%s", GOOD, cases[i].text);
        whole = with_dir(text.data);
        put_text("hookonce.conf", whole, 0600);
        cr_assert_eq(conf_load(path, &nothing, &conf, error), ST_OK, "%s%s", text.data, error);
        cr_expect_not_null(conf_error_at(conf, 0), "%s", text.data);
        cr_expect_null(conf_error_at(conf, 1), "%s", text.data);
        cr_expect_eq(conf_sink_error(conf) == NULL, cases[i].sinks, "%s", text.data);
        e = conf_route(conf, "/a");
        cr_expect(e == &conf->endpoints[0] && e->wrong == NULL, "%s", text.data);
        cr_expect_eq((const void *)conf_endpoint(conf, "a"), (const void *)e, "%s", text.data);
        e = conf_route(conf, cases[i].path == NULL ? "/b" : cases[i].path);
        cr_expect_eq(e != NULL && e->wrong != NULL, cases[i].path != NULL, "%s", text.data);
        free(whole);
        buf_release(&text);
        conf_free(conf);
    }
}

/* Guards that a change of any of its files is seen, and nothing else is taken for one. */
Test(conf, changed)
{
    struct conf *conf = load(GLOBAL ENDPOINT "secret = file:DIR/good\n");
    char whole[128];

    cr_expect_not(conf_changed(conf));
    put_text("good", "whsec_next\n", 0600);
    cr_expect(conf_changed(conf));
    conf_free(conf);
    conf = load(GLOBAL ENDPOINT "secret = file:DIR/good\n");
    cr_expect_not(conf_changed(conf));
    snprintf(whole, sizeof(whole), "%s/good", dir);
    cr_assert_eq(unlink(whole), 0);
    cr_expect(conf_changed(conf));
    put_text("good", "whsec_next\n", 0600);
    conf_free(conf);
    conf = load(GLOBAL ENDPOINT "secret = file:DIR/good\n");
    put_text("hookonce.conf", GOOD, 0600);
    cr_expect(conf_changed(conf));
    conf_free(conf);
}

/* Guards that the log is known where nothing else is: of a file with a mistake, and of none. */
Test(conf, log)
{
    static const struct {
        const char *text, *log;
        enum status status;
    } cases[] = {
        {"log = syslog\n" GOOD, "syslog", ST_OK},
        {"log = DIR/x # all of it\n" GOOD, "DIR/x", ST_OK},
        {"log = ~/x\n" GOOD, "DIR/x", ST_OK},
        {"colour = red\nlog = DIR/x\n" GOOD, "DIR/x", ST_CONF},
        {"log = x\n" GOOD, NULL, ST_OK},
        {"log = DIR/x\n" GLOBAL, "DIR/x", ST_CONF},
        {GOOD, NULL, ST_OK},
    };
    char error[CONF_ERROR_MAX], want[64];
    struct conf *conf;

    home = dir;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char *text = with_dir(cases[i].text),
             *log = cases[i].log == NULL ? NULL : with_dir(cases[i].log);

        put_text("hookonce.conf", text, 0600);
        cr_expect_eq(conf_load(path, &nothing, &conf, error), cases[i].status, "%s%s", text, error);
        cr_assert_not_null(conf);
        cr_expect_eq(conf->log == NULL, log == NULL, "%s", text);
        if (conf->log != NULL && log != NULL)
            cr_expect_str_eq(conf->log, log, "%s", text);
        conf_free(conf);
        free(text);
        free(log);
    }
    put_text("hookonce.log", "", 0600);
    cr_expect_eq(conf_load("/proc/nowhere/hookonce.conf", &nothing, &conf, error), ST_CONF);
    snprintf(want, sizeof(want), "%s/hookonce.log", dir);
    cr_expect_str_eq(conf->log, want);
    conf_free(conf);
}

/* Guards that what is printed in a secret's place is never taken for one. */
Test(conf, masked_secrets)
{
    static const struct mistake mistakes[] = {
        {"secret", GLOBAL ENDPOINT "secret = ********\n", 5, "is masked", "with the secret"},
        {"database", "database = ********\n" ENDPOINT "secret = x\n", 1, "is masked", "replace"},
        {"api_key", GOOD "api_key = ********\n", 6, "is masked", "with the secret"},
    };

    expect_mistakes(mistakes, ARRAY_LEN(mistakes));
}

/* Guards that an endpoint for every path leaves the others theirs. */
Test(conf, every_path)
{
    struct conf *conf = load(GLOBAL "[endpoint any]\npath = *\nprovider = stripe\nsecret = x\n"
                                    "[endpoint a]\npath = /a\nprovider = stripe\nsecret = x\n");
    static const struct mistake two = {
        "two",
        GLOBAL "[endpoint a]\npath = *\nprovider = stripe\nsecret = x\n"
               "[endpoint b]\npath = *\nprovider = stripe\nsecret = x\n",
        6, "\"b\" has the same path as endpoint \"a\"", "paths must be unique"};

    cr_expect_str_eq(conf_route(conf, "/a")->name, "a");
    cr_expect_str_eq(conf_route(conf, "/b")->name, "any");
    cr_expect_str_eq(conf_route(conf, "")->name, "any");
    conf_free(conf);
    expect_mistake(&two, 0600);
}

/* Guards that a secret and a database's password are never printed. */
Test(conf, print_masks)
{
    static const struct {
        const char *database;
        bool shown;
    } cases[] = {
        {"postgresql:///billing", true},
        {"postgresql://u@h:5432/db", true},
        {"host=/run/postgresql dbname=billing user=u", true},
        {"postgresql://u:hunter2@h/db", false},
        {"postgres://u:hunter2@h:5432/db?sslmode=require", false},
        {"postgresql://h/db?user=u&password=hunter2&sslmode=require", false},
        {"host=h password=hunter2 user=u", false},
        {"host=h password=hunter2", false},
        {"password='hunter2 x' host=h", false},
        {"password='x\\' hunter2' host=h", false},
        {"host=h sslpassword=hunter2", false},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char text[512], want[512], *shown;
        struct conf *conf;

        snprintf(text, sizeof(text), "database = %s\n" ENDPOINT "secret = " LITERAL "\n",
                 cases[i].database);
        snprintf(want, sizeof(want), "\ndatabase = %s\n",
                 cases[i].shown ? cases[i].database : "********");
        conf = load(text);
        cr_expect_str_eq(conf->database, cases[i].database);
        shown = printed(conf);
        cr_expect_null(strstr(shown, "hunter2"), "%s", shown);
        cr_expect_null(strstr(shown, LITERAL), "%s", shown);
        cr_expect_not_null(strstr(shown, want), "no%sin %s", want, shown);
        cr_expect_not_null(strstr(shown, "\nsecret = ********\n"), "%s", shown);
        free(shown);
        conf_free(conf);
    }
}

/* Guards passwords in the less usual forms that libpq takes. */
Test(conf, print_masks_odd_passwords)
{
    static const char *const databases[] = {
        "host = h password = hunter2 user = u",
        "host=h password =hunter2",
        "host=h password= hunter2",
        "host=h password=a&hunter2",
        "host=h password=a\\ hunter2",
        "postgresql://h:5432/db?user=u&password=a@hunter2",
        "postgresql://u:a:hunter2@h/db",
        "postgresql://u:hunter2@h1,h2:5432/db?application_name=a@b",
    };

    for (size_t i = 0; i < ARRAY_LEN(databases); i++) {
        char text[512], error[CONF_ERROR_MAX] = "", *shown;
        struct conf *conf = NULL;

        snprintf(text, sizeof(text), "database = %s\n" ENDPOINT "secret = file:DIR/good\n",
                 databases[i]);
        conf = load(text);
        shown = printed(conf);
        cr_expect_null(strstr(shown, "hunter2"), "%s: %.80s", databases[i],
                       strchr(shown, '\n') + 1);
        free(shown);
        conf_free(conf);
        cr_expect_eq(load_mode(text, 0644, &conf, error), ST_CONF, "%s: others can read it",
                     databases[i]);
        conf_free(conf);
    }
}

/* A request's variables as conf looks them up. */
static struct conf_lookup lookup_of(struct test_request *r)
{
    struct http_request request = test_request(r, true);

    return (struct conf_lookup){.param = request.param, .io = request.io};
}

/* Guards that what a web server sets for a request wins, and empty counts as absent. */
Test(conf, variable)
{
    const struct test_var vars[] = {
        {"HOOKONCE_TEST_A", "request"}, {"HOOKONCE_TEST_B", ""}, {NULL, NULL}};
    struct test_request r = {.vars = vars};
    const struct conf_lookup lookup = lookup_of(&r);

    setenv("HOOKONCE_TEST_A", "process", 1);
    setenv("HOOKONCE_TEST_B", "process", 1);
    setenv("HOOKONCE_TEST_C", "process", 1);
    setenv("HOOKONCE_TEST_D", "", 1);
    cr_expect_str_eq(conf_variable(&lookup, "HOOKONCE_TEST_A"), "request");
    cr_expect_str_eq(conf_variable(&lookup, "HOOKONCE_TEST_B"), "process");
    cr_expect_str_eq(conf_variable(&lookup, "HOOKONCE_TEST_C"), "process");
    cr_expect_null(conf_variable(&lookup, "HOOKONCE_TEST_D"));
    cr_expect_null(conf_variable(&lookup, "HOOKONCE_TEST_E"));
    cr_expect_str_eq(conf_variable(&nothing, "HOOKONCE_TEST_A"), "process");
}

/* Guards the order: the request, the process, the user's home, the system, none. */
Test(conf, find)
{
    const struct test_var vars[] = {{"HOOKONCE_CONF", "/request/conf"}, {NULL, NULL}};
    struct test_request r = {.vars = vars};
    const struct conf_lookup lookup = lookup_of(&r);
    const char *system = access("/etc/hookonce.conf", F_OK) == 0 ? "/etc/hookonce.conf" : "";
    char found[CONF_PATH_MAX], want[64];

    home = dir;
    snprintf(want, sizeof(want), "%s/.hookonce.conf", dir);
    conf_find(&nothing, found);
    cr_expect_str_eq(found, system, "%s", found);
    put_text(".hookonce.conf", GOOD, 0600);
    conf_find(&nothing, found);
    cr_expect_str_eq(found, want, "%s", found);
    setenv("HOOKONCE_CONF", "/process/conf", 1);
    conf_find(&nothing, found);
    cr_expect_str_eq(found, "/process/conf", "%s", found);
    conf_find(&lookup, found);
    cr_expect_str_eq(found, "/request/conf", "%s", found);
}

/* Guards that a name of any length is no write beyond the path's room. */
Test(conf, find_long_name)
{
    static char name[3 * CONF_PATH_MAX];
    char found[CONF_PATH_MAX];

    memset(name, 'x', sizeof(name) - 1);
    setenv("HOOKONCE_CONF", name, 1);
    conf_find(&nothing, found);
    cr_expect_lt(strlen(found), (size_t)CONF_PATH_MAX);
}

/* Guards guarantee 5: a request's header can make HTTP_X, so nobody's secret comes from it. */
Test(conf, secret_from_a_variable)
{
    static const struct {
        const char *written, *key;
    } cases[] = {
        {"env:HOOKONCE_TEST_REQUEST", "whsec_request"},
        {"env:HOOKONCE_TEST_PROCESS", "whsec_process"},
        {"env:HOOKONCE_TEST_BLANK", NULL},
        {"env:HOOKONCE_TEST_PREFIX", NULL},
        {"env:HTTP_X_SECRET", NULL},
        {"env:HTTP_", NULL},
    };
    const struct test_var vars[] = {{"HOOKONCE_TEST_REQUEST", "whsec_request\n"},
                                    {"HOOKONCE_TEST_BLANK", " \n"},
                                    {"HOOKONCE_TEST_PREFIX", "v1,whsec_x"},
                                    {"HTTP_X_SECRET", "whsec_header"},
                                    {"HTTP_", "whsec_header"},
                                    {NULL, NULL}};
    struct test_request r = {.vars = vars};
    const struct conf_lookup lookup = lookup_of(&r);

    setenv("HOOKONCE_TEST_PROCESS", "whsec_process", 1);
    setenv("HTTP_X_SECRET", "whsec_header", 1);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char text[256], error[CONF_ERROR_MAX] = "";
        struct conf *conf = NULL;
        enum status got;

        snprintf(text, sizeof(text), GLOBAL ENDPOINT "secret = %s\n", cases[i].written);
        put_text("hookonce.conf", text, 0600);
        got = load_all(path, &lookup, &conf, error);
        cr_expect_eq(got, cases[i].key != NULL ? ST_OK : ST_CONF, "%s: %s", cases[i].written,
                     error);
        cr_expect_null(strstr(error, "whsec_"), "%s: %s", cases[i].written, error);
        if (got == ST_OK && cases[i].key != NULL)
            cr_expect(conf->endpoints[0].policy.secrets.of[0].len == 13 &&
                          memcmp(conf->endpoints[0].policy.secrets.of[0].text, cases[i].key, 13) ==
                              0,
                      "%s", cases[i].written);
        conf_free(conf);
    }
}

/* Guards that a site without a file runs from two variables, on every path. */
Test(conf, environment_alone)
{
    const struct test_var vars[] = {{"STRIPE_WEBHOOK_SECRET", "whsec_request"}, {NULL, NULL}};
    struct test_request r = {.vars = vars};
    const struct conf_lookup lookup = lookup_of(&r);
    char error[CONF_ERROR_MAX], *shown;
    struct conf *conf = NULL;

    setenv("DATABASE_URL", "postgresql://u:hunter2@h/db", 1);
    setenv("STRIPE_WEBHOOK_SECRET", "whsec_process", 1);
    cr_assert_eq(conf_load("", &lookup, &conf, error), ST_OK, "%s", error);
    cr_expect_str_eq(conf->source, "the environment");
    cr_expect_str_eq(conf->database, "postgresql://u:hunter2@h/db");
    cr_assert_eq(conf->count, 1);
    cr_expect_str_eq(conf->endpoints[0].name, "billing");
    cr_expect_eq(conf->endpoints[0].policy.tolerance, 300);
    cr_expect_eq(conf->endpoints[0].max_body, 1u << 20);
    cr_expect_eq(memcmp(conf->endpoints[0].policy.secrets.of[0].text, "whsec_request", 13), 0);
    cr_expect_eq((const void *)conf_route(conf, "/any/path"), (const void *)conf->endpoints);
    cr_expect_eq((const void *)conf_route(conf, ""), (const void *)conf->endpoints);
    shown = printed(conf);
    cr_expect_null(strstr(shown, "hunter2"), "%s", shown);
    cr_expect_null(strstr(shown, "whsec"), "%s", shown);
    free(shown);
    conf_free(conf);
}

/* Guards that half an environment is no configuration, and that it is told what is. */
Test(conf, environment_incomplete)
{
    static const struct {
        const char *database, *secret, *says;
    } cases[] = {
        {NULL, NULL, "STRIPE_WEBHOOK_SECRET"},
        {"postgresql:///x", NULL, "STRIPE_WEBHOOK_SECRET"},
        {NULL, "whsec_x", "DATABASE_URL"},
        {"", "whsec_x", "DATABASE_URL"},
        {"postgresql:///x", "", "STRIPE_WEBHOOK_SECRET"},
        {"postgresql:///x", " ", "empty"},
        {"postgresql:///x", "v1,whsec_x", "v1,"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char error[CONF_ERROR_MAX] = "";
        struct conf *conf = NULL;

        unsetenv("DATABASE_URL");
        unsetenv("STRIPE_WEBHOOK_SECRET");
        if (cases[i].database != NULL)
            setenv("DATABASE_URL", cases[i].database, 1);
        if (cases[i].secret != NULL)
            setenv("STRIPE_WEBHOOK_SECRET", cases[i].secret, 1);
        cr_expect_eq(load_all("", &nothing, &conf, error), ST_CONF, "case %zu", i);
        cr_expect_null(conf, "case %zu", i);
        cr_expect_eq(strncmp(error, "the environment: ", 17), 0, "case %zu: %s", i, error);
        cr_expect_not_null(strstr(error, cases[i].says), "case %zu: %s", i, error);
        conf_free(conf);
    }
}

/* Guards that the database's variable is enough for commands that verify nothing, such as migrate.
 */
Test(conf, environment_without_a_secret)
{
    static const struct conf_lookup lookup = {.need = CONF_NO_SECRETS};
    char error[CONF_ERROR_MAX] = "";
    struct conf *conf = NULL;

    setenv("DATABASE_URL", "postgresql:///x", 1);
    unsetenv("STRIPE_WEBHOOK_SECRET");
    cr_assert_eq(conf_load("", &lookup, &conf, error), ST_OK, "%s", error);
    cr_expect_str_eq(conf->database, "postgresql:///x");
    cr_expect_null(conf_error_at(conf, 0));
    conf_free(conf);
}

/* Guards that freeing nothing is legal. */
Test(conf, free_of_nothing)
{
    conf_free(NULL);
    cr_expect_null(conf_route(&(struct conf){.count = 0}, "/"));
    cr_expect_null(conf_endpoint(&(struct conf){.count = 0}, "a"));
}

#define HMAC        "[endpoint h]\npath = /h\nprovider = hmac\nsecret = k\n"
#define SIGNS       "header = X-Signature\nid = body:id\ntype = body:type\n"
#define LONG_HEADER "X-A-Name-Of-Sixty-Three-Characters-That-Is-As-Long-As-It-May-Be"

/* Guards what a described provider is made of, and that it can be read again as printed. */
Test(conf, described_provider)
{
    struct conf *conf = load(
        GLOBAL HMAC "sender = acme\nheader = X-Acme\nprefix = v1=\nhash = sha512\n"
                    "encoding = base64\nsigned = {time}.{id}.{body}\ntimestamp = t=\n"
                    "id = header:X-Id\nid = digest\ntype = is:done\ntolerance = 60\nkey = text\n"
                    "[endpoint i]\npath = /i\nprovider = hmac\nsecret = k\n" SIGNS);
    const struct conf_endpoint *h = &conf->endpoints[0], *i = &conf->endpoints[1];
    const struct scheme *own = h->policy.scheme;
    char *text, *again, *masked;

    cr_expect_str_eq(own->provider, "acme");
    cr_expect_str_eq(own->signature, "header:X-Acme");
    cr_expect_str_eq(own->prefix, "v1=");
    cr_expect_eq((int)own->separator, ',');
    cr_expect_str_eq(own->timestamp, "t=");
    cr_expect_str_eq(own->signed_text, "{time}.{id}.{body}");
    cr_expect_str_eq(own->id_header, "X-Id");
    cr_expect_str_eq(own->id[1].where, "digest");
    cr_expect_null(own->id[2].where);
    cr_expect_eq(own->hash, DIGEST_SHA512);
    cr_expect_eq(own->encoding, ENCODE_BASE64);
    cr_expect_eq(h->policy.key, KEY_TEXT);
    cr_expect_eq(h->policy.tolerance, 60);
    cr_expect_str_eq(i->policy.scheme->provider, "hmac");
    cr_expect_str_eq(i->policy.scheme->signed_text, "{body}");
    cr_expect_eq(i->policy.tolerance, 0);
    conf_free(conf);
    conf = load(GLOBAL HMAC "id = body:id\ntype = body:type\nheader = " LONG_HEADER "\n");
    cr_expect_str_eq(conf->endpoints[0].policy.scheme->signature, "header:" LONG_HEADER);
    conf_free(conf);
    conf = load(GLOBAL HMAC "sender = acme\n" SIGNS "timestamp = t=\nsigned = {time}{body}\n"
                            "id = header:X\nseparator = semicolon\nprefix = sha256=\n"
                            "[endpoint t]\npath = /t\nprovider = twilio\nsecret = k\n"
                            "url = https://example.com/t\n");
    text = printed(conf);
    while ((masked = strstr(text, "********")) != NULL)
        memcpy(masked, "kkkkkkkk", 8);
    conf_free(conf);
    conf = load(text);
    again = printed(conf);
    cr_expect_not_null(strstr(again, "\ntimestamp = t=\n"), "%s", again);
    cr_expect_not_null(strstr(again, "\nseparator = semicolon\n"), "%s", again);
    cr_expect_not_null(strstr(again, "\nid = body:id\nid = header:X\n"), "%s", again);
    conf_free(conf);
    while ((masked = strstr(again, "********")) != NULL)
        memcpy(masked, "kkkkkkkk", 8);
    cr_expect_str_eq(keys_of(again), keys_of(text));
    free(text);
    free(again);
}

/* Guards that a signature that any body fits is noted, unless the provider is known to sign so. */
Test(conf, unsigned_body)
{
    static const struct {
        const char *keys;
        bool noted;
    } cases[] = {
        {HMAC SIGNS "signed = {header:X-Nonce}\n", true},
        {HMAC SIGNS "signed = {query:id}.{url}\nurl = https://example.com/h\n", true},
        {HMAC SIGNS "signed = {body:id}\n", false},
        {HMAC SIGNS "signed = {header:X-Nonce}{crc32}\n", false},
        {HMAC SIGNS "signed = {form}\n", false},
        {HMAC SIGNS "signed = none\n", false},
        {HMAC SIGNS, false},
        {"[endpoint m]\npath = /m\nprovider = mercadopago\nsecret = k\n", false},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char text[512], *all;
        struct conf *conf;

        snprintf(text, sizeof(text), GLOBAL "%s", cases[i].keys);
        conf = load(text);
        all = printed(conf);
        cr_expect_eq(strstr(all, "# line 9: signed does not cover the body") != NULL,
                     cases[i].noted, "%s\n%s", text, all);
        cr_expect_eq(conf->notes != NULL, cases[i].noted, "%s", conf->notes);
        free(all);
        conf_free(conf);
    }
}

/* Guards that each part that is missing or says nothing is told with its line and a remedy. */
Test(conf, mistakes_of_providers)
{
    static const struct mistake mistakes[] = {
        {"unknown", GLOBAL "[endpoint a]\npath = /a\nprovider = nobodys\n", 4,
         "provider is not a known provider", "use one that"},
        {"no header", GLOBAL HMAC "id = digest\ntype = is:x\n", 2, "no header",
         "add header = X-Signature"},
        {"no id", GLOBAL HMAC "header = X-S\ntype = is:x\n", 2, "no id", "add id = header:NAME"},
        {"no type", GLOBAL HMAC "header = X-S\nid = digest\n", 2, "no type",
         "add type = header:NAME"},
        {"header no name", GLOBAL HMAC "header = X S\n", 6, "header must be", "X-Signature"},
        {"header too long", GLOBAL HMAC "header = " LONG_HEADER "d\n", 6, "header must be",
         "X-Signature"},
        {"hash unknown", GLOBAL HMAC "hash = md4\n", 6, "hash must be", "sha256"},
        {"encoding unknown", GLOBAL HMAC "encoding = base32\n", 6, "encoding must be", "base64"},
        {"separator a sign", GLOBAL HMAC "separator = ,\n", 6, "separator must be", "comma"},
        {"signed without the body", GLOBAL HMAC "signed = {time}\n", 6, "signed must describe",
         "{body}"},
        {"signed with an unknown part", GLOBAL HMAC "signed = {body}{nonce}\n", 6,
         "signed must describe", "{time}"},
        {"signed with too many parts",
         GLOBAL HMAC "signed = {id}{id}{id}{id}{id}{id}{id}{id}{id}{id}{id}{id}{id}{id}{id}{id}{id}"
                     "{id}{id}{id}{id}{id}{id}{id}{id}{id}{id}{id}{id}{id}{id}{id}{body}\n",
         6, "signed must describe", "{body}"},
        {"time without a timestamp", GLOBAL HMAC SIGNS "signed = {time}.{body}\n", 2, "{time}",
         "add timestamp = NAME"},
        {"timestamp not signed", GLOBAL HMAC SIGNS "timestamp = X-Time\n", 2, "must be signed",
         "add {time} to signed"},
        {"timestamp no name", GLOBAL HMAC "timestamp = a b\n", 6, "timestamp must be",
         "X-Timestamp"},
        {"signed id not in a header", GLOBAL HMAC SIGNS "signed = {id}.{body}\n", 2, "{id}",
         "add id = header:NAME"},
        {"id no place", GLOBAL HMAC "id = X-Id\n", 6, "id must be", "header:NAME"},
        {"id an empty place", GLOBAL HMAC "id = body:\n", 6, "id must be", "body:PATH"},
        {"nine ids",
         GLOBAL HMAC "id = digest\nid = digest\nid = digest\nid = digest\nid = digest\n"
                     "id = digest\nid = digest\nid = digest\nid = digest\n",
         14, "given too often", "eight"},
        {"sender a provider", GLOBAL HMAC "sender = stripe\n", 6, "sender must be",
         "not a built-in provider's"},
        {"header for another provider", GOOD "header = X-S\n", 6,
         "header applies only to provider hmac", "remove it"},
        {"key unknown", GOOD "key = octal\n", 6, "key must be", "base64"},
        {"no url", GLOBAL "[endpoint a]\npath = /a\nprovider = square\nsecret = k\n", 2, "no url",
         "add url = https://"},
        {"no url, described", GLOBAL HMAC SIGNS "signed = {url}{body}\n", 2, "no url", "add url"},
        {"url no url", GLOBAL HMAC "url = example.com\n", 6, "url must begin", "https://"},
        {"rule without a route", GOOD "rule = front\n", 6, "needs the route", "forward = URL"},
        {"tolerance without a time",
         GLOBAL "[endpoint a]\npath = /a\nprovider = github\nsecret = k\ntolerance = 5\n", 2,
         "does not sign a timestamp", "remove it"},
        {"livemode of another provider",
         GLOBAL "[endpoint a]\npath = /a\nprovider = github\nsecret = k\nlivemode = true\n", 2,
         "apply only to Stripe", "remove them"},
        {"account of another provider",
         GLOBAL "[endpoint a]\npath = /a\nprovider = github\nsecret = k\naccount = any\n", 2,
         "apply only to Stripe", "remove them"},
        {"a key that is no base64",
         GLOBAL "[endpoint a]\npath = /a\nprovider = standard-webhooks\nsecret = whsec_a\n", 5,
         "is not valid base64", "copy the full value"},
        {"a signing token that is no base64",
         GLOBAL "[endpoint a]\npath = /a\nprovider = gitlab\nsecret = whsec_a\n", 5,
         "is not valid base64", "copy the full value"},
    };

    expect_mistakes(mistakes, ARRAY_LEN(mistakes));
}
