/* Chooses the place at which "latest" reads an event's time. */
#include "conf/conf.h"

#include "conf/preset.h"
#include "conf_keys.h"

#include <string.h>

/* Returns whether an endpoint's event_time is its preset's, which has the line of "provider". */
static bool has_preset_time(const struct conf_endpoint *e)
{
    return e->preset != NULL && e->event_time != NULL &&
           conf_line_of(e, "event_time") == conf_line_of(e, "provider");
}

/* Returns whether a forward is ordered by a member of the object that has its preset's object_time.
 */
static bool uses_object_time(const struct conf_sink *sink)
{
    const struct preset *preset = sink->forwarded->preset;
    const char *place = preset != NULL ? preset->object_time : NULL;

    return place != NULL && sink->order != NULL && has_preset_time(sink->forwarded) &&
           strncmp(sink->order, place, (size_t)(strrchr(place, '.') + 1 - place)) == 0;
}

const char *conf_time_place(const struct conf_sink *sink)
{
    if (sink->forwarded == NULL || sink->forwarded->event_time == NULL)
        return CONF_TIME_OFF;
    return uses_object_time(sink) ? sink->forwarded->preset->object_time
                                  : sink->forwarded->event_time;
}

bool conf_time_is_unconfirmed(const struct conf_sink *sink)
{
    const struct conf_endpoint *e = sink->forwarded;

    return e != NULL && has_preset_time(e) && e->preset->time_source == NULL &&
           !uses_object_time(sink);
}
