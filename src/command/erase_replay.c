#include "erase_replay.h"

#include "admin/spool_health.h"
#include "cli/cmd.h"
#include "common/clock.h"
#include "spool/spool_replay.h"

#include <stdio.h>

static void warn(const char *spool)
{
    fprintf(stderr, "hookonce: warning: repeat erase when the spool is empty: %s\n", spool);
}

void erase_replay_spool(const struct command *c)
{
    char summary[SPOOL_SUMMARY_MAX];
    struct spool_health health;
    struct spool_state state;

    if (c->conf != NULL && !c->dry_run)
        spool_replay_all(c->conf, c->db, clock_half(db_deadline(c->db)));
    if (spool_health_load(c->db, c->conf, &health) != ST_OK)
        warn(db_error(c->db));
    if (health.local.name == NULL && health.local.error[0] != '\0')
        warn(health.local.error);
    for (int n = 0; spool_health_at(&health, n, &state); n++) {
        if (state.usage.files + state.usage.bad > 0 || state.error[0] != '\0')
            warn(spool_state_summary(&state, summary));
    }
    spool_health_release(&health);
}
