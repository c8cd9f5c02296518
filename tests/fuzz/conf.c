/* Configuration: any file is read, or refused with one message that names its line. */
#define _GNU_SOURCE /* memfd_create */
#include "conf/conf.h"

#include "common/log.h"
#include "input.h"

#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

static void no_log(void *to UNUSED, const char *line UNUSED, size_t len UNUSED)
{
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct conf_lookup lookup = {.param = NULL};
    char path[64], error[CONF_ERROR_MAX] = "";
    struct conf *conf = NULL;
    struct buf text;
    int fd = memfd_create("conf", MFD_CLOEXEC);

    log_to(no_log, NULL);
    MUST(fd >= 0 && write(fd, data, size) == (ssize_t)size && fchmod(fd, 0600) == 0);
    snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    if (conf_load(path, &lookup, &conf, error) == ST_OK) {
        MUST(conf != NULL && conf->database != NULL);
        text = BUF(1 << 24);
        conf_print(conf, &text);
        MUST(!buf_failed(&text));
        buf_release(&text);
    } else {
        MUST(strncmp(error, path, strlen(path)) == 0 && strchr(error, '\n') == NULL);
    }
    conf_free(conf);
    close(fd);
    return 0;
}
