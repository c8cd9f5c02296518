#include "admin/forwards.h"

#include <stdio.h>

const char *forwards_latest_sinks(const struct conf *conf, char out[FORWARDS_LATEST_MAX])
{
    size_t len = 0;

    out[0] = '\0';
    for (int i = 0; conf != NULL && i < conf->sink_count; i++) {
        if (conf->sinks[i].latest)
            len +=
                (size_t)snprintf(out + len, FORWARDS_LATEST_MAX - len, "%.*s %s\n", CONF_NAME_MAX,
                                 conf->sinks[i].name, conf_time_place(&conf->sinks[i]));
    }
    return out;
}

/* The trigger hookonce_enqueue_again reads the setting. */
enum status forwards_overrule_latest(struct db *db)
{
    return db_script(db, "SET LOCAL hookonce.chosen = on");
}
