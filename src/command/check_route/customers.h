/* customers.h: samples for different customers. "Customer" stands for whatever the paths of the key
 * related identify, such as a repository. Owns nothing, and has the errors of sample_write. */
#ifndef HOOKONCE_CHECK_ROUTE_CUSTOMERS_H
#define HOOKONCE_CHECK_ROUTE_CUSTOMERS_H

#include "command/send/sample.h"

struct customer_sample {
    struct sample_event event;
    const char *related; /* as in struct conf_endpoint */
    /* 0: the sample as it is. Any other customer has values of its own at the related paths, unless
     * --set names them. If --set gives a path several values, the customers get them in turn. */
    int customer;
};

/* As sample_write. */
enum status customer_write(const struct customer_sample *sample, struct buf *out, bool *form);

/* Appends the values that the sample has at these places, each with a line feed after it. Spaces
 * separate the places, and only those in the body count. */
enum status customer_values(const struct customer_sample *sample, const char *places,
                            struct buf *out);

#endif
