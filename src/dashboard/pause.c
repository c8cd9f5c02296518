#include "pause.h"

#include "child.h"

void pause_form(struct page *p, const struct health *health, const char *endpoint)
{
    int row = pauses_find(health->pauses, endpoint);

    if (row >= 0 && !db_true(health->pauses, row, PAUSED_RESUMING)) {
        page_action(p, "resume-endpoint", "Resume", "endpoint", endpoint);
        return;
    }
    if (!p->changes || health->pauses == NULL || conf_lacks(p->conf, endpoint))
        return;
    page_form(p, "");
    page_hidden(p, "endpoint", endpoint);
    page_noted_button(
        p, "pause-endpoint", "Pause",
        "Events are stored and acknowledged, but not applied or forwarded until you resume.",
        "Pause endpoint");
    buf_text(&p->html, "</form>\n");
}

enum status action_pause(struct page *p, const struct action *action, const char *endpoint)
{
    struct pause_result result;
    struct actor actor;
    enum status status;

    if (conf_lacks(p->conf, endpoint)) {
        p->code = 404;
        action_report(p, false, "This endpoint is not configured. Nothing was changed.");
        return ST_OK;
    }
    action_actor(p, action, endpoint, &actor);
    status = pause_endpoint(p->db, endpoint, &actor, CHILD_SECONDS * 1000, &result);
    if (status == ST_OK)
        action_report(p, result.settled, "The endpoint is paused. %s",
                      result.settled
                          ? "Its events are stored, and held until you resume it."
                          : "Work that began earlier is still running, and may be applied.");
    action_check_logged(p, &actor);
    return status;
}
