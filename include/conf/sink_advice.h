/* sink_advice.h: completes the error of a failed attempt with the setting that helps, and with the
 * place in the configuration where it belongs. Owns nothing. */
#ifndef HOOKONCE_SINK_ADVICE_H
#define HOOKONCE_SINK_ADVICE_H

#include "conf/conf.h"
#include <stddef.h>

enum sink_problem {
    SINK_TIMED_OUT,
    SINK_UNTRUSTED, /* the receiver's certificate failed verification */
    SINK_REJECTED,  /* 400 or 401; only for a forward */
    SINK_REDIRECTED /* only for a forward */
};

/* Appends the advice to error, which has room bytes, at least 256. Truncates the error if both do
 * not fit, possibly inside a UTF-8 sequence. */
void sink_advice_append(const struct conf_sink *sink, enum sink_problem problem, char *error,
                        size_t room);

#endif
