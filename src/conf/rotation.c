#include "conf/rotation.h"

#include "common/digest.h"
#include "common/fd.h"
#include "common/jsonpath.h"
#include "conf_keys.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Long enough that no other secret matches by chance, and too short to confirm more than a guess.
 */
static int fingerprint(int earlier, const char *text)
{
    return (int)(((uint64_t)earlier * 31 + digest_quick(text)) % INT32_MAX);
}

static int fingerprint_all(int earlier, const struct secrets *secrets, int from)
{
    for (int i = from; i < secrets->count; i++)
        earlier = fingerprint(earlier, secrets->of[i].text);
    return earlier;
}

static void drop_secrets(struct secrets *secrets, int from)
{
    struct secrets dropped = {0};

    while (secrets->count > from)
        dropped.of[dropped.count++] = secrets->of[--secrets->count];
    secrets_release(&dropped);
}

/* Returns the path of an old secret's mark; NULL if the mark exists. Its name does not depend on
 * the new secret, so that changing that one revives nothing. An existing mark is tracked too, so
 * that a running worker replaces a lost one. */
static const char *find_missing_mark(struct conf *conf, const struct conf_endpoint *e, int id)
{
    const char *directory = conf_default_directory(conf, "expired");
    char path[CONF_PATH_MAX + CONF_NAME_MAX];
    FILE *mark;

    if (directory == NULL)
        return NULL;
    snprintf(path, sizeof(path), "%s/%s.%08x", directory, e->name, (unsigned)id);
    mark = fopen(path, "r");
    conf_track_file(conf, path, mark);
    if (mark != NULL)
        fclose(mark);
    return access(path, F_OK) == 0 ? NULL : conf_keep(conf, path);
}

/* An old secret that equals the new one is not loaded either: hookonce rotate passes through that
 * state. The name of its file counts, so that a secret can be used, and rotated, a second time. */
static void read_old_secret(struct conf_reader *r, struct conf_endpoint *e, int n)
{
    struct conf_rotation *rotation = &e->rotation;
    struct secrets *secrets = &e->policy.secrets;
    const struct conf_secrets written = {1, {rotation->written.of[n]}};
    const int from = secrets->count;
    int id;

    conf_read_secrets(r, "endpoint", e->name, &written, &e->policy);
    if (secrets->count == from)
        return;
    id = fingerprint_all(fingerprint(0, written.of[0].text), secrets, from);
    if (strcmp(secrets->of[from].text, secrets->of[0].text) != 0)
        rotation->marks[n] = find_missing_mark(r->target.conf, e, id);
    if (rotation->marks[n] == NULL) {
        drop_secrets(secrets, from);
        return;
    }
    rotation->state = ROTATION_OPEN;
    rotation->id = fingerprint(rotation->id, strrchr(rotation->marks[n], '/'));
}

static void read_old_secrets(struct conf_reader *r, struct conf_endpoint *e)
{
    e->rotation.first_old = e->policy.secrets.count;
    e->rotation.id = fingerprint_all(0, &e->policy.secrets, 0);
    for (int n = 0; n < e->rotation.written.count && conf_reader_ok(r); n++)
        read_old_secret(r, e, n);
    if (!conf_reader_ok(r))
        e->rotation.state = ROTATION_UNKNOWN;
}

/* Workers and the health check follow a rotation, but must not fail for lack of the secrets. So
 * they read them into a copy of the endpoint, which also takes the errors. */
static void read_state_only(struct conf_reader *r, struct conf_endpoint *e)
{
    struct conf_endpoint copy = *e;

    r->target.endpoint = &copy;
    conf_read_secrets(r, "endpoint", e->name, &copy.written, &copy.policy);
    read_old_secrets(r, &copy);
    r->target.endpoint = e;
    e->rotation = copy.rotation;
    secrets_release(&copy.policy.secrets);
}

void conf_read_rotation(struct conf_reader *r, struct conf_endpoint *e, bool has_secrets)
{
    if (e->rotation.written.count == 0)
        return;
    if (has_secrets)
        read_old_secrets(r, e);
    else
        read_state_only(r, e);
    /* An expired line has no effect, so it allows a second secret. */
    if (e->written.count == 0 || (e->written.count > 1 && e->rotation.state == ROTATION_OPEN))
        conf_key_error(r, "old_secret", e->rotation.written.of[0].line,
                       "old_secret needs exactly one line with secret, which is the new one");
}

bool rotation_any_open(const struct conf *conf)
{
    for (int i = 0; conf != NULL && i < conf->count; i++) {
        if (conf->endpoints[i].rotation.state == ROTATION_OPEN)
            return true;
    }
    return false;
}

void rotation_record(const struct conf_endpoint *e, int secret, struct jsonbuild context)
{
    jsonbuild_number(context, secret > e->rotation.first_old ? "rotation_old" : "rotation_new",
                     e->rotation.id);
}

bool rotation_is_recorded_as_new(const struct conf_endpoint *e, const char *context)
{
    const char *recorded;

    if (e->rotation.state != ROTATION_OPEN || context == NULL)
        return false;
    recorded = jsonpath_find(context, "rotation_new");
    return recorded != NULL && strtol(recorded, NULL, 10) == e->rotation.id;
}

/* Every user may read the mark, because the responder may run as another one. */
static bool write_mark(const char *path)
{
    char directory[CONF_PATH_MAX + CONF_NAME_MAX];
    SCOPED_FD fd = -1;

    snprintf(directory, sizeof(directory), "%s", path);
    if (mkdir(dirname(directory), 0755) == 0 ? chmod(directory, 0755) != 0 : errno != EEXIST)
        return false;
    fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    return fd >= 0 ? fchmod(fd, 0644) == 0 : errno == EEXIST;
}

bool rotation_expire(const struct conf_endpoint *e, char error[CONF_ERROR_MAX])
{
    for (int n = 0; n < e->rotation.written.count; n++) {
        const char *path = e->rotation.marks[n];

        if (path != NULL && !write_mark(path)) {
            snprintf(error, CONF_ERROR_MAX, "%s cannot be created: %s", path, strerror(errno));
            return false;
        }
    }
    return true;
}
